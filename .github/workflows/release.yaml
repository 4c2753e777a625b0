# On a tag v1.2.3: the files of that release. They are signed and served from elsewhere, see packaging/README.md: no forge has the key.
name: release
on:
  push: {tags: ["v*"]}
permissions: {contents: read}
jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
    - uses: actions/checkout@v6
      with: {fetch-depth: 0}
    - run: make release
    - uses: actions/upload-artifact@v6
      with: {name: release, path: bin/release, if-no-files-found: error}
