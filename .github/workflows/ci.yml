name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

env:
  MYSQL_FROM: conda-forge # AppArmor confines the runner's own mysqld to its usual folders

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
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Check that no test will be skipped for a missing server
        run: node infra/bootstrap.mjs node --conditions=@verdict/source infra/release/check/requirements.ts servers
      - run: bash .ci/run

  # The tests of the code that patches Node. The release check also runs the README's commands on these versions.
  node:
    strategy:
      fail-fast: false
      matrix:
        node: ["26", latest]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: ${{ matrix.node }}
          check-latest: true
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: npm run test:node -- "$(command -v node)"

  # These jobs have not run yet. When they have passed, update docs/start/installation.md.
  install:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          path: My Projects/verdict # a space reveals paths that a shell splits
          fetch-depth: 0 # npm clones this repository
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          check-latest: true # the newest npm needs a recent Node
      - run: npm install --global npm@latest
      - run: npm run pack
        working-directory: My Projects/verdict
      - name: Install the packed file, and commit a transaction
        run: |
          mkdir from-file
          cd from-file
          npm init --yes
          npm install '../My Projects/verdict/packed/'verdict-[0-9]*.tgz
          cp '../My Projects/verdict/infra/demo/first-transaction.ts' first.mts
          [ "$(node first.mts)" = '[ 30, 70 ]' ]
      - name: Install from a Git URL, and commit a transaction
        run: |
          git clone --bare 'My Projects/verdict' verdict.git
          mkdir from-git
          cd from-git
          npm init --yes
          npm install --allow-git=root "git+$(node -p 'url.pathToFileURL("../verdict.git").href')"
          cp ../from-file/first.mts .
          [ "$(node first.mts)" = '[ 30, 70 ]' ]
      # The Windows runner is an administrator, and PostgreSQL refuses to run as one.
      - if: runner.os == 'macOS'
        run: npm run example -- quickstart
        working-directory: My Projects/verdict
