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
        target: [gate, workflows]
    uses: ./.github/workflows/make.yml
    with:
      target: ${{ matrix.target }}
