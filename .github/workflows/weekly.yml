# The checks that take too long for every change.
name: weekly
on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        step: [long_tests, more_real, hostile_tenant_full, fuzz, upgrade, kubernetes_mistakes]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          # The steps `upgrade` and `kubernetes_mistakes` build the previous release from the history.
          fetch-depth: 0
      - run: rustup component add clippy
      - run: .ci/run ${{ matrix.step }}
