# Runs each part of `npm run test:release` in its own job.
# Some parts run packages that no lockfile has fixed, so the jobs get no secrets and write no cache.
name: Release check

on:
  workflow_call:
    inputs:
      long:
        description: Runs the long run instead of the candidate's check.
        type: boolean
        default: false

permissions:
  contents: read

defaults:
  run:
    shell: bash # also sets pipefail

env:
  LONG: ${{ inputs.long && 'yes' || '' }}

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - name: Install the workspace, whose output must not get into the list
        run: node infra/bootstrap.mjs node --version
      - id: list
        run: |
          parts=$(npm run --silent test:release -- ${LONG:+--long} --list | jq -Rnc '[inputs]')
          echo "parts=$parts" >> "$GITHUB_OUTPUT"

  part:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    runs-on: ubuntu-latest
    timeout-minutes: 240 # the longest part runs all scenarios on separate hosts
    # The tests download servers from Debian's mirror, and need root for namespaces, mounts and loop devices.
    container:
      image: node:26-bookworm
      options: --privileged --init
      volumes:
        - /dev:/dev
        - /tmp # the test of the image cannot put an overlay file system on the container's own
    env:
      PART: ${{ matrix.part }}
      RELEASE_CHECK_FOLDER: /tmp/release-check
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # some tests run the sources of earlier releases
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install what the tests do not download
        run: |
          git config --system --add safe.directory '*'
          apt-get update
          apt-get install --yes --no-install-recommends buildah crun debootstrap e2fsprogs iproute2 strace
      # A repeated job of the long run keeps its seed, because other seeds would hide the failure.
      - name: Run the part
        run: npm run test:release -- ${LONG:+--long} "$PART" --seed "$((GITHUB_RUN_ID % 900000000 + 10000000))"
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: ${{ inputs.long && 'long' || 'candidate' }}-${{ matrix.part }}-attempt-${{ github.run_attempt }}
          path: /tmp/release-check
