name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

env:
  GOTOOLCHAIN: local

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
          cache-dependency-path: "**/go.sum"
      - run: .ci/run

  # go.mod names the oldest Go that we support, but most readers have the newest.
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

  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
          cache-dependency-path: "**/go.sum"
      - run: make test
      - run: go test ./common/cmd/... ./common/internal/... ./common/course/history
        if: ${{ !cancelled() }}
      - run: make lint
        if: ${{ !cancelled() }}

  windows:
    runs-on: windows-latest
    timeout-minutes: 30
    defaults:
      run:
        shell: bash # PowerShell would continue after a failed command
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.x"
          cache-dependency-path: "**/go.sum"
      - run: go test ./stage... ./common/node/...
      - run: |
          go run ./stage5-election lab -scene stage5-election/scenes/first-server-hangs.scene
          go run ./stage6-compaction lab -scene stage6-compaction/scenes/log-is-compacted.scene
          go tool workbook diff --stage 5
          go tool workbook bug --stage 5 one_vote_is_enough
          go tool workbook exercises --stage 0
        if: ${{ !cancelled() }}
        env:
          LAB_PATIENCE: 4
