# Runs the candidate's check and the long run on main. docs/internals/releasing.md describes both.
name: Nightly

on:
  schedule:
    - cron: "23 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  candidate:
    uses: ./.github/workflows/release-check.yml

  long:
    uses: ./.github/workflows/release-check.yml
    with:
      long: true
