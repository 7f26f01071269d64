# Users install newer packages than our lockfile has. docs/internals/private-members.md says what to do after a failure.
name: Newest packages

on:
  schedule:
    - cron: "23 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # This job runs packages that no lockfile has fixed, so it gets no secrets and writes no cache.
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 24
          package-manager-cache: false
      - run: node infra/bootstrap.mjs node infra/servers/download.ts
      - run: npm test -- --mode versions
