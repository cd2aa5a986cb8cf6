name: soak

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      parts:
        description: The parts to run, as in CONTRIBUTING.md; empty for all
  workflow_call:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: make soak, as root because some parts create namespaces
        env:
          SELECTED: ${{ inputs.parts }}
        run: sudo env PATH="$PATH" JAVA_HOME="$JAVA_HOME" make soak PARTS="$SELECTED"
