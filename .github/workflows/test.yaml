# On every change: what .ci/run runs.
name: test
on:
  push: {branches: [main]}
  pull_request:
permissions: {contents: read}
jobs:
  test:
    runs-on: ubuntu-latest
    container: {image: "debian:12", options: --privileged --init} # The tests create Debian systems and namespaces.
    timeout-minutes: 90
    steps:
    - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
    - uses: actions/checkout@v6
      with: {fetch-depth: 0}
    - run: .ci/run
