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
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # one test runs the sources of an earlier release
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      # The script downloads the tools and servers that it needs.
      - run: bash .ci/run
