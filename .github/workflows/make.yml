# Runs one target of the Makefile, as root on Debian. The other workflows call this one.
name: make

on:
  workflow_call:
    inputs:
      target:
        type: string
        required: true

permissions:
  contents: read

jobs:
  make:
    name: ${{ inputs.target }}
    runs-on: ubuntu-24.04
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --volume /tmp:/tmp # mounts and namespaces; a real disk
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # make upgrade builds the releases
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        if: contains(fromJSON('["nightly", "images", "kubernetes", "other-server"]'), inputs.target)
      # The runner's AppArmor policy applies in the container too, and the tests need the sandbox.
      - name: Let ordinary users mount in a user namespace
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          if [ -e "$setting" ]; then echo 0 >"$setting"; fi
      - run: make "$TARGET"
        env:
          TARGET: ${{ inputs.target }}
          # The checkout belongs to another user than the container's root.
          GIT_CONFIG_PARAMETERS: "'safe.directory=*'"
