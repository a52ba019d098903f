# Runs the gate. On a tag such as v1.2.3 it also builds the files of scripts/release for amd64 and arm64, and
# publishes them as a GitHub release. It has never run on GitHub: tests/release/workflow and job check it.
name: ci

on:
  push:
    branches: [main]
    tags: ["v[0-9]*"]
  pull_request:

permissions: {}

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: read
    container:
      image: debian:12
      # The tests make namespaces, mounts and cgroups.
      options: --privileged --init
    steps:
      # Without git, the next step would download the files without their history, which the tests need.
      - &install-git
        name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory '*'
      - &checkout
        uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: scripts/toolchain
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: test-results
          path: build/results

  files:
    if: github.ref_type == 'tag'
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    permissions:
      contents: read
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - *install-git
      - *checkout
      - run: scripts/toolchain gcc cmake node python
      - run: scripts/release --tag "$GITHUB_REF_NAME"
      - name: Test the files
        run: |
          . scripts/lib/packages.sh
          packages_ensure "${packages_image[@]}" node procps
          tests/release/files build/dist
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: files-${{ matrix.architecture }}
          path: build/dist
          if-no-files-found: error

  # The only job that may write. It runs none of the repository's programs.
  publish:
    needs: [gate, files]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          pattern: files-*
      # Both architectures make the chart and the npm package. The check fails unless they made the same bytes.
      - name: Merge the architectures
        run: |
          mkdir dist
          cp files-amd64/* dist/
          cp files-arm64/* dist/
          sort -k 2 files-*/SHA256SUMS | uniq >dist/SHA256SUMS
          cd dist
          sha256sum --check --strict SHA256SUMS
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "Dunlin ${GITHUB_REF_NAME#v}" \
            --notes "CHANGELOG.md lists the changes, and docs/start/install.md explains how to install each file."
