name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        target: [gate, race-all, vulnerabilities, nightly]
    uses: ./.github/workflows/make.yml
    with:
      target: ${{ matrix.target }}
