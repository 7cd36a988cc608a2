name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  packages:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Check that the tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(jq -r .version deno.json)"
      - name: Build the npm packages and llms-full.txt
        run: npm run packages && test -s dist/packages/llms-full.txt
      - run: pipx run build --outdir dist/packages python
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: dist/packages/*

  executables:
    strategy:
      matrix:
        runtime: [node, deno]
        platform: [linux-x64, linux-arm64, macos-arm64]
        include:
          - { runtime: node, build: npm run binary }
          - { runtime: deno, build: npx --yes deno@2.9.11 task compile, suffix: -deno }
          - { runner: ubuntu-latest, platform: linux-x64 }
          - { runner: ubuntu-24.04-arm, platform: linux-arm64 }
          - { runner: macos-latest, platform: macos-arm64 }
    runs-on: ${{ matrix.runner }}
    env:
      NAME: ursula-${{ github.ref_name }}-${{ matrix.platform }}${{ matrix.suffix }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: ${{ matrix.build }}
      - run: npx --yes deno@2.9.11 test -A --no-check --config tests/deno.json tests/binary
        env:
          URSULA_TEST_BINARIES: dist
      - run: cp ../LICENSE . && tar -czf "../$NAME.tar.gz" ursula ursulactl LICENSE*
        working-directory: dist
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ env.NAME }}
          path: ursula-*.tar.gz

  publish:
    needs: [test, packages, executables]
    runs-on: ubuntu-latest
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Build, test and push the image
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          docker build -f deploy/Dockerfile -t "$image" .
          npx --yes deno@2.9.11 task smoke --data-dir /data \
            docker run --rm --network host --volume smoke:/data --volume /tmp:/tmp "$image"
          echo "$GH_TOKEN" | docker login ghcr.io -u "$GITHUB_ACTOR" --password-stdin
          docker push "$image"
      - uses: actions/download-artifact@v8
        with:
          path: dist/release
          merge-multiple: true
      - run: gh release create "$GITHUB_REF_NAME" --draft --notes "" dist/release/*
