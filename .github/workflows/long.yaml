# Every night, and before a release by hand: what takes hours.
name: long tests
on:
  schedule: [{cron: "0 2 * * *"}]
  workflow_dispatch:
permissions: {contents: read}
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
    - uses: actions/checkout@v6
      with: {fetch-depth: 0}
    - run: sudo CI=true make test-long
  search:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
    - uses: actions/checkout@v6
    - run: sudo CI=true make search FOR=30m # for each of five searches
