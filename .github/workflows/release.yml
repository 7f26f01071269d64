# Publishes the package and the image from a tag such as v0.14.0. It needs no npm token, because npm trusts this workflow
# by the name of its file and by its environment, so do not rename them. Set this up once:
# 1. Add `repository`, `homepage` and `bugs` to package.json. Write `repository.url` as
#    git+https://github.com/OWNER/REPOSITORY.git, in the same case as on GitHub.
# 2. Enable private vulnerability reporting, to which SECURITY.md refers.
# 3. Create the GitHub environment `release`, restricted to tags. Set the variable IMAGE to the image's name, with the
#    registry's host and without a tag. Put the account that pushes it into the variable IMAGE_USER, and its token into
#    the secret IMAGE_TOKEN.
# 4. Only an existing package can have a trusted publisher. Create it from an empty folder, using an account with
#    two-factor authentication:
#      echo '{ "name": "verdict", "version": "0.0.0" }' > package.json && npm login && npm publish
# 5. In the package's settings on npm, add GitHub Actions as its trusted publisher, with the owner, the repository, the
#    workflow release.yml, the environment `release` and the action `npm publish`. If the job `publish` fails with
#    ENEEDAUTH or E404, correct these values and repeat it.
# 6. Push the first tag. After the workflow succeeds, choose "Require two-factor authentication and disallow tokens" on
#    npm, and run `npm deprecate verdict@0.0.0 'This version is empty.'`.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

concurrency: release

env:
  MYSQL_FROM: conda-forge # AppArmor confines the runner's own mysqld to its usual folders

jobs:
  # This job runs the code of all dependencies, so it gets no secrets.
  pack:
    runs-on: ubuntu-latest
    timeout-minutes: 50
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # some tests run the sources of an earlier release
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - name: Check the tag
        run: |
          version=$(node -p 'require("./package.json").version')
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "The tag is $GITHUB_REF_NAME, but package.json has $version."; exit 1; }
          grep -Fxq "## $version" CHANGELOG.md || { echo "CHANGELOG.md has no section for $version."; exit 1; }
      - name: Check the repository field, which npm compares with the publisher
        run: |
          expected="git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
          [ "$(node -p 'require("./package.json").repository?.url')" = "$expected" ] || { echo "Set repository.url in package.json to $expected."; exit 1; }
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Check that no test will be skipped for a missing server
        run: node infra/bootstrap.mjs node --conditions=@verdict/source infra/release/check/requirements.ts servers
      - run: bash .ci/run
      - run: npm run pack
      - uses: actions/upload-artifact@v7
        with:
          name: packed
          path: packed/*.tgz
          if-no-files-found: error

  check:
    uses: ./.github/workflows/release-check.yml

  # Each image is built and tried on its own kind of processor, without emulation.
  image:
    needs: [pack, check]
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    environment: release
    env:
      ARCH: ${{ matrix.arch }}
      IMAGE: ${{ vars.IMAGE }}
      IMAGE_USER: ${{ vars.IMAGE_USER }}
    steps:
      - name: Check the settings
        env:
          IMAGE_TOKEN: ${{ secrets.IMAGE_TOKEN }}
        run: |
          for name in IMAGE IMAGE_USER IMAGE_TOKEN; do
            [ -n "${!name}" ] || { echo "Set $name in the environment 'release'. See docs/internals/releasing.md."; exit 1; }
          done
          echo "TAG=$IMAGE:${GITHUB_REF_NAME#v}-$ARCH" >> "$GITHUB_ENV"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: packed
          path: packed
      - name: Build the image
        run: docker build --platform "linux/$ARCH" --file infra/deploy/Dockerfile --tag "$TAG" .
      # A server becomes healthy only if nats-server and the native module of its store work on this processor.
      - name: Run a server from the image
        run: |
          [ "v$(docker run --rm "$TAG" --version)" = "$GITHUB_REF_NAME" ]
          VERDICT_SECRET=$(docker run --rm "$TAG" secret)
          export VERDICT_SECRET
          docker run --detach --name trial --env VERDICT_SECRET --env VERDICT_PEERS=n1=127.0.0.1 "$TAG" server
          trap 'docker logs trial; docker rm --force trial' EXIT
          until [ "$(docker inspect --format '{{.State.Health.Status}}' trial)" = healthy ]; do
            [ "$SECONDS" -lt 180 ] || { echo "The server has not become healthy."; exit 1; }
            sleep 1
          done
      - name: Push the image
        env:
          IMAGE_TOKEN: ${{ secrets.IMAGE_TOKEN }}
        run: |
          docker login "${IMAGE%%/*}" --username "$IMAGE_USER" --password-stdin <<< "$IMAGE_TOKEN"
          docker push "$TAG"

  # Only this job can publish to npm. It runs no code of the package or of its dependencies.
  publish:
    needs: [check, image]
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment: release
    permissions:
      id-token: write # npm exchanges this job's OIDC token for a short-lived one of its own
    steps:
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@v8
        with:
          name: packed
          path: packed
      - name: Publish both images under one tag
        env:
          IMAGE: ${{ vars.IMAGE }}
          IMAGE_USER: ${{ vars.IMAGE_USER }}
          IMAGE_TOKEN: ${{ secrets.IMAGE_TOKEN }}
        run: |
          tag="$IMAGE:${GITHUB_REF_NAME#v}"
          docker login "${IMAGE%%/*}" --username "$IMAGE_USER" --password-stdin <<< "$IMAGE_TOKEN"
          docker buildx imagetools create --tag "$tag" "$tag-amd64" "$tag-arm64"
      # This step is the last, because a version of a package can be published only once.
      - name: Publish the package
        run: npm publish "./packed/verdict-${GITHUB_REF_NAME#v}.tgz" --ignore-scripts
