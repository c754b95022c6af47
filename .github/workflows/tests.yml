# Runs the tests on GitHub's machines. This file was checked with actionlint, and has never run: see docs/reference/not-tried.md.
name: tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  quick:
    name: ${{ matrix.system }}, Python ${{ matrix.python }}
    runs-on: ${{ matrix.system }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-latest, windows-latest, macos-latest]
        python: ["3.14", "3.15"]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # tests/compatibility takes the releases from the history
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
          cache: pip
      - name: Install
        run: python -m pip install -e ".[test]"

      # Ubuntu gives network namespaces only to root. Each process of pytest gets one.
      - name: Test on Linux
        if: runner.os == 'Linux'
        run: sudo env "PATH=$PATH" python -m pytest -m "not slow" -ra -n 4 --dist worksteal

      # The other systems have no namespaces. Tests broadcast in the network of the virtual machine, one at a time.
      # With -n 1, the run goes on after a timeout, which ends the process on Windows.
      - name: Test on Windows
        if: runner.os == 'Windows'
        env:
          ZYRE_TEST_NETWORK: disposable
        run: python -m pytest -m "not slow" -ra -n 1

      # Nobody can grant the permission for the local network here, and root needs none.
      - name: Test on macOS
        if: runner.os == 'macOS'
        run: sudo env "PATH=$PATH" ZYRE_TEST_NETWORK=disposable python -m pytest -m "not slow" -ra -n 1

  check:
    name: lint and types
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: make check
