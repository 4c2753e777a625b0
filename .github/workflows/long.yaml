# Every night, and before a release by hand: what takes hours.
name: long tests
on:
  schedule: [{cron: "0 2 * * *"}]
  workflow_dispatch:
permissions: {contents: read}
jobs:
  test:
    runs-on: ubuntu-latest
    container: {image: "debian:12", options: --privileged --init} # The tests create Debian systems and namespaces.
    strategy:
      fail-fast: false
      matrix: {part: [world, e2e, race, arm, searches, bare]}
    timeout-minutes: 360
    steps:
    - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git make
    - run: git config --system --add safe.directory '*' # The checkout belongs to another user.
    - uses: mamba-org/setup-micromamba@v2
    - uses: actions/checkout@v6
      with: {fetch-depth: 0}
    - run: make long-${{ matrix.part }}
  search:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
    - uses: actions/checkout@v6
    - run: sudo CI=true make search FOR=30m # for each of five searches
