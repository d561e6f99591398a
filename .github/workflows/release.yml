name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        target:
          [gate, race-all, seeds, limits, vulnerabilities, test-release, upgrade, campaign, mounts,
           survive, libraries, systemd, kubernetes]
    uses: ./.github/workflows/make.yml
    with:
      target: ${{ matrix.target }}

  publish:
    needs: test
    runs-on: ubuntu-24.04
    container: golang:1.27-bookworm
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make publish VERSION="${GITHUB_REF_NAME#v}"
        env:
          GH_TOKEN: ${{ github.token }}
          GIT_CONFIG_PARAMETERS: "'safe.directory=*'"
