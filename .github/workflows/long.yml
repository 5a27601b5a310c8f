name: Long tests

on:
  schedule:
    - cron: "17 1 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  shard:
    runs-on: ubuntu-24.04
    # A hosted runner ends a job after six hours.
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
    # The lab's hosts are namespaces and cgroups. Their overlay mounts cannot lie on the container's own overlay.
    container:
      image: debian:12
      options: --privileged --init --cgroupns=host --shm-size=2g
      volumes: [/tmp, /var/tmp, /var/lib/swarm-lab]
    steps:
      - name: Install git, for the history from which the last release is built
        run: |
          apt-get update
          apt-get install --yes --no-remove --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: deploy/install-toolchain /opt/toolchain >>"$GITHUB_PATH"
      - run: tests/run slice
        env:
          SWARM_TEST_SLICE: ${{ matrix.shard }}/${{ strategy.job-total }}
          CCACHE_DISABLE: 1
      - if: matrix.shard == 1
        run: tests/run sanitize --long
        env:
          CCACHE_DISABLE: 1
      - if: failure()
        run: tail -n 40 build/test-logs/slice/*.log
