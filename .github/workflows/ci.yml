# This workflow has not yet been run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    env:
      TIER: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '--all' || '' }}
      # Ubuntu's apt has no Debian kernel, so the next job runs this step.
      MILLRACE_EXCEPT: file systems under debian's kernel
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The linter and the upgrade checks read earlier commits.
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v2
      # The fault checks need root for loop devices and network namespaces.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run "$TIER"

  file-systems:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    # Debian 12. QEMU emulates the machine, so the container needs no privileges.
    container: node:26-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: .ci/run "file systems under debian's kernel"

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: npm ci
      - run: npm test
