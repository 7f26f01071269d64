name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # one test runs the sources of an earlier release
      - uses: actions/setup-node@v7
        with:
          node-version: 24
      # The script downloads the tools and servers that it needs.
      - run: bash .ci/run
