name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  stage:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        stage: [lint, libraries, programs, c, python]
    # .ci/run installs Debian's packages, and the tests of partitions create network namespaces.
    container:
      image: golang:1.27-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the previous release is built from the history
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: dtolnay/rust-toolchain@stable
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      # Debian's compilers, CMake and Python are too old.
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: tools
          create-args: gcc=16 gxx=16 cmake=4.4 python=3.14 maven
      - run: echo "$MAMBA_ROOT_PREFIX/envs/tools/bin" >>"$GITHUB_PATH"
      - uses: actions/cache@v4
        with:
          path: |
            /go/pkg/mod
            ~/.cache/go-build
            ~/.cache/nervix-servers
            bin/release-*
          key: ${{ matrix.stage }}-${{ hashFiles('**/go.sum', 'tools/servers*', 'Makefile') }}
      - run: .ci/run ${{ matrix.stage }}

  # Not a stage of .ci/run, because its result depends on a database that changes without any commit.
  vulncheck:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container:
      image: golang:1.27-bookworm
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make vulncheck
