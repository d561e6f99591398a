name: push

on:
  push:
    branches: ["**"]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # The passes of make gate.
        target:
          [lint, gate-test, gate-test-slow, gate-test-large, gate-test-race, gate-test-sim, gate-test-e2e, workflows]
    uses: ./.github/workflows/make.yml
    with:
      target: ${{ matrix.target }}
