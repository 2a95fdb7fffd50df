# Builds the packages of a release into the artifact `release`, and serves the sample with them on each system. It publishes nothing.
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
  RUSTUP_TOOLCHAIN: 1.100.1
  CARGO_INCREMENTAL: "0"

jobs:
  linux:
    strategy:
      matrix:
        include:
          - { platform: linux-x64, runner: ubuntu-24.04 }
          - { platform: linux-arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    container:
      # The scripts install Debian 12's packages. The C and C++ compilers for glibc 2.28 come from conda-forge.
      image: rust:1.100.1-bookworm
      # The load that records the profile calls functions, whose sandbox needs namespaces.
      options: --privileged
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - name: Build the packages
        # The packages carry the time of the commit, and the checkout belongs to another user than the container's.
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          deploy/package --no-windows --out dist
      - uses: actions/upload-artifact@v6
        with:
          name: build-${{ matrix.platform }}
          path: dist
          if-no-files-found: error

  desktop:
    strategy:
      matrix:
        include:
          - { platform: darwin-arm64, runner: macos-15, program: yunbase }
          - { platform: darwin-x64, runner: macos-15-intel, program: yunbase }
          - { platform: win32-x64, runner: windows-2025, program: yunbase.exe }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    env:
      CARGO_PROFILE_DIST_STRIP: symbols
      # Otherwise the binary needs the Visual C++ Redistributable.
      CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS: -Ctarget-feature=+crt-static
      # Otherwise RocksDB is compiled for the runner's version of macOS.
      MACOSX_DEPLOYMENT_TARGET: "11.0"
    steps:
      - name: Keep the line endings of the files that the binary embeds
        run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build the binary, with RocksDB
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
          cargo build --locked --profile dist --package yunbase --bin yunbase
      - uses: actions/upload-artifact@v6
        with:
          name: build-${{ matrix.platform }}
          path: target/dist/${{ matrix.program }}
          if-no-files-found: error

  collect:
    needs: [linux, desktop]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          pattern: build-*
      - name: Pack the binaries for macOS and Windows, and write the checksums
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

  develop:
    needs: collect
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: dist
      - name: Install the npm packages
        run: |
          platform=$(node -p 'process.platform + "-" + process.arch')
          npm install --global --offline ./dist/npm/yunbase-[0-9]*.tgz ./dist/npm/yunbase-"$platform"-*.tgz
      - name: Load the AppArmor profile for the path of npm's binary
        if: runner.os == 'Linux'
        run: |
          binary=$(realpath "$(npm root --global)"/@yunbase/linux-*/bin/yunbase)
          sed "s|/usr/bin/yunbase|\"$binary\"|" deploy/install/apparmor/apparmor.profile | sudo apparmor_parser --replace
      - name: Serve the sample
        run: node deploy/install/journey.js

  serve-on-ubuntu:
    needs: collect
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: dist
      - name: Install the Debian package and serve the sample
        run: |
          sudo sysctl --write kernel.apparmor_restrict_unprivileged_userns=1
          sudo deploy/install/test-server install dist/yunbase_*_"$(dpkg --print-architecture)".deb

  serve-in-container:
    needs: collect
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        image: ["debian:12", "rockylinux/rockylinux:8"]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    env:
      IMAGE: ${{ matrix.image }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: dist
      - name: Start the system, with its own systemd
        run: |
          # These systems do not have Ubuntu's restriction, but the container shares its kernel.
          sudo sysctl --write kernel.apparmor_restrict_unprivileged_userns=0
          case $IMAGE in
            debian:*) prepare='apt-get update && apt-get install --yes --no-install-recommends systemd curl adduser ca-certificates' ;;
            *) prepare='dnf install --assumeyes systemd' ;;
          esac
          docker build --tag system - <<<"FROM $IMAGE"$'\n'"RUN $prepare"
          docker run --detach --name system --privileged --cgroupns private --tmpfs /run --env container=docker \
            --volume "$PWD:/checkout:ro" --workdir /checkout system /lib/systemd/systemd
          timeout 120 sh -c 'until docker exec system systemctl is-active --quiet multi-user.target; do sleep 1; done'
      - name: Install the package and serve the sample
        run: |
          case $IMAGE in
            debian:*) package=(dist/yunbase_*_"$(dpkg --print-architecture)".deb) ;;
            *) package=(dist/yunbase-*."$(uname -m)".rpm) ;;
          esac
          docker exec system deploy/install/test-server install "${package[0]}"
