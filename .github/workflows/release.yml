# Publishes the package and the image from a tag such as v0.6.0. docs/internals/releasing.md lists the variables and secrets.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

concurrency: release

jobs:
  # This job runs the code of all dependencies, so it gets no secrets.
  pack:
    runs-on: ubuntu-latest
    timeout-minutes: 50
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # some tests run the sources of an earlier release
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - name: Check the tag
        run: |
          version=$(node -p 'require("./package.json").version')
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "The tag is $GITHUB_REF_NAME, but package.json has $version."; exit 1; }
          grep -Fxq "## $version" CHANGELOG.md || { echo "CHANGELOG.md has no section for $version."; exit 1; }
      - run: bash .ci/run
      - run: npm run pack
      - uses: actions/upload-artifact@v4
        with:
          name: packed
          path: packed/*.tgz
          if-no-files-found: error

  publish:
    needs: pack
    runs-on: ubuntu-latest
    timeout-minutes: 30
    environment: release
    env:
      IMAGE: ${{ vars.IMAGE }}
      IMAGE_USER: ${{ vars.IMAGE_USER }}
    steps:
      - name: Check the settings
        env:
          IMAGE_TOKEN: ${{ secrets.IMAGE_TOKEN }}
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          for name in IMAGE IMAGE_USER IMAGE_TOKEN NPM_TOKEN; do
            [ -n "${!name}" ] || { echo "Set $name in the environment 'release'. See docs/internals/releasing.md."; exit 1; }
          done
          echo "VERSION=${GITHUB_REF_NAME#v}" >> "$GITHUB_ENV"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - uses: actions/download-artifact@v4
        with:
          name: packed
          path: packed
      - name: Build and try the image
        run: |
          docker build --file infra/deploy/Dockerfile --tag "$IMAGE:$VERSION" .
          [ "$(docker run --rm "$IMAGE:$VERSION" --version)" = "$VERSION" ]
          docker run --rm --entrypoint nats-server "$IMAGE:$VERSION" --version
      - name: Publish the image
        env:
          IMAGE_TOKEN: ${{ secrets.IMAGE_TOKEN }}
        run: |
          docker login "${IMAGE%%/*}" --username "$IMAGE_USER" --password-stdin <<< "$IMAGE_TOKEN"
          docker push "$IMAGE:$VERSION"
      # This step is the last, because a version of a package can be published only once.
      - name: Publish the package
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          registry=$(npm config get registry)
          echo "${registry#https:}:_authToken=\${NPM_TOKEN}" >> ~/.npmrc
          npm publish "./packed/verdict-$VERSION.tgz" --ignore-scripts
