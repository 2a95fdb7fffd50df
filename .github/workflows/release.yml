# Builds the packages of a release into the artifact `release`. It publishes nothing.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  RUSTUP_TOOLCHAIN: 1.92.0
  CARGO_INCREMENTAL: "0"
  CARGO_PROFILE_RELEASE_DEBUG: "false"

jobs:
  linux:
    strategy:
      matrix:
        include:
          - { platform: linux-x64, runner: ubuntu-24.04 }
          - { platform: linux-arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    # The binary needs the glibc of its build machine or a later one, and must run on Debian 12.
    container: rust:1.92.0-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build the packages
        # The packages carry the time of the commit, and the checkout belongs to another user than the container's.
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup component add llvm-tools
          deploy/package --out dist
      - uses: actions/upload-artifact@v6
        with:
          name: build-${{ matrix.platform }}
          path: dist
          if-no-files-found: error

  client:
    strategy:
      matrix:
        include:
          - { platform: darwin-arm64, runner: macos-15, program: yunbase }
          - { platform: darwin-x64, runner: macos-15-intel, program: yunbase }
          - { platform: win32-x64, runner: windows-2025, program: yunbase.exe }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      CARGO_PROFILE_RELEASE_STRIP: symbols
      # Otherwise the binary needs the Visual C++ Redistributable.
      CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS: -Ctarget-feature=+crt-static
    steps:
      - name: Keep the line endings of the files that the binary embeds
        run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build the client
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
          cargo build --locked --release --package yunbase --bin yunbase
      - uses: actions/upload-artifact@v6
        with:
          name: build-${{ matrix.platform }}
          path: target/release/${{ matrix.program }}
          if-no-files-found: error

  collect:
    needs: [linux, client]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          pattern: build-*
      - name: Pack the clients and write the checksums
        run: |
          version=$(tar -xOf build-linux-x64/npm/yunbase-[0-9]*.tgz package/package.json | jq -r .version)
          if [[ $GITHUB_REF_TYPE == tag && $GITHUB_REF_NAME != "v$version" ]]; then
            echo "error: the tag is $GITHUB_REF_NAME, but Cargo.toml has version $version" >&2
            exit 1
          fi
          for build in build-linux-*; do cp -r "$build/." dist; done
          for build in build-darwin-* build-win32-*; do
            deploy/install/npm/pack dist/npm "$version" "${build#build-}" "$build"/yunbase*
          done
          (cd dist && sha256sum yunbase* >SHA256SUMS)
          (cd dist/npm && sha256sum yunbase* >SHA256SUMS)
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: dist
          if-no-files-found: error

  install:
    needs: collect
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    steps:
      - uses: actions/setup-node@v6
        with:
          node-version: 22
      - uses: actions/download-artifact@v7
        with:
          name: release
      - name: Install the npm packages and run the command
        run: |
          platform=$(node -p 'process.platform + "-" + process.arch')
          npm install --global --offline ./npm/yunbase-[0-9]*.tgz ./npm/yunbase-"$platform"-*.tgz
          yunbase init my-app
          yunbase migrate my-app --url https://api.example.com
