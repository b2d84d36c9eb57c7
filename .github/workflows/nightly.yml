name: nightly

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  GOTOOLCHAIN: local

jobs:
  full:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # .ci/upgrade builds the released commit
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
          cache-dependency-path: "**/go.sum"
      - run: .ci/full

  # A new release of Go can break the workbook even if nobody changes it.
  stable:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache-dependency-path: "**/go.sum"
      - run: make test
      - run: go test ./common/cmd/... ./common/internal/... ./common/course/history
        if: ${{ !cancelled() }}

  soak:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
          cache-dependency-path: "**/go.sum"
      - run: .ci/soak 2>&1 | tee soak.out
        shell: bash # turns on pipefail
      # Keep what's needed to repeat a failure: the log with its seeds, the recordings, and the fuzzers' failing inputs.
      - run: cp /tmp/recording-*.html . || true
        if: ${{ failure() || cancelled() }}
      - uses: actions/upload-artifact@v4
        if: ${{ failure() || cancelled() }}
        with:
          name: soak-failures
          path: |
            soak.out
            recording-*.html
            **/testdata/fuzz/**
