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
        step: [rustdoc, build slow_real, long_tests, more_real, hostile_tenant_full, fuzz, upgrade, advisories]
        include:
          # `slow_real` skips these without root.
          - step: build kubernetes kubernetes_chart
            wrapper: .github/as-root
          - step: kubernetes_mistakes
            wrapper: .github/as-root
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          # The tests of upgrades build earlier releases from the history.
          fetch-depth: 0
      - uses: ./.github/actions/setup
        with:
          key: ${{ matrix.step }}
      - run: ${{ matrix.wrapper }} .ci/run ${{ matrix.step }}
