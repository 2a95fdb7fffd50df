# Sourced by common.sh: the build that all clones share, RocksDB, and the three ways to compile.
# shellcheck shell=bash
# shellcheck disable=SC2154 # root and cache are set by common.sh.

# Prints the version of the RocksDB that librocksdb-sys bundles, which its own version carries after the plus sign.
rocksdb_version() { sed -n '/^name = "librocksdb-sys"$/{n;s/.*+\(.*\)"/\1/p;}' "$root/Cargo.lock"; }

# Cargo compiles this copy of the source. It compares paths and modification times, which differ between clones of one commit.
source_copy=$cache/source
# The programs that were last built from this clone. A build of another clone does not replace them.
programs=$cache/programs/$(printf '%s' "$root" | sha256sum | cut -c1-12)

# Creates that folder, and removes those of clones that no longer exist.
register_clone() {
  local other
  mkdir -p "$programs"
  ln -sfn "$root" "$programs/clone"
  for other in "$cache"/programs/*/clone; do [[ -e $other ]] || rm -rf "${other%/clone}"; done
}

# Waits until no other process uses the shared build. The calling shell holds the lock until it ends.
lock_build() {
  [[ ! ${build_lock:-} ]] || return 0
  mkdir -p "$cache"
  exec {build_lock}>"$cache/build.lock"
  flock --nonblock "$build_lock" || { say "waiting for another build to end" && flock "$build_lock"; }
}

# Updates the copy of the source. Times are not copied, so exactly the files whose content has changed look new to cargo.
copy_source() {
  # Releases 0.2.0 to 0.4.0 had a target folder for each clone, and this link to the last one used.
  [[ ! -L $cache/target ]] || rm -rf "$cache/target" "$cache/targets"
  rsync --recursive --links --executability --checksum --delete --delete-excluded --exclude=/.git --filter=':- .gitignore' \
    --exclude="${cache#"$root"}" --exclude="${CARGO_TARGET_DIR#"$root"}" "$root/" "$source_copy/"
}

# Makes cargo link conda-forge's RocksDB. Returns 1 if it cannot be installed.
use_prebuilt_rocksdb() {
  local version prefix flags
  version=$(rocksdb_version)
  prefix=$cache/rocksdb/conda-$version
  if [[ ! -e $prefix/link/librocksdb.so ]]; then
    command -v micromamba >/dev/null || return 1
    say "installing RocksDB $version from conda-forge into $prefix"
    micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "rocksdb=$version" >&2 || return 1
    # A folder with this library alone, so that the linker takes no other library from conda-forge.
    mkdir -p "$prefix/link"
    ln -sf ../lib/librocksdb.so "$prefix/link/"
  fi
  # An rpath rather than LD_LIBRARY_PATH: the sandbox starts the binary again with an empty environment.
  flags=CARGO_TARGET_$(rustc --print host-tuple | tr 'a-z-' 'A-Z_')_RUSTFLAGS
  export ROCKSDB_LIB_DIR=$prefix/link "$flags=-Clink-arg=-Wl,-rpath,$prefix/lib"
}

# Makes cargo link a static RocksDB, which is compiled once for each version and set of flags: use_static_rocksdb [TARGET]
# shellcheck disable=SC2120 # deploy/lib/cross names a target.
use_static_rocksdb() {
  local key
  key=$(cat "$root/deploy/lib/build-rocksdb" - <<<"$* ${CXX:-} ${CXXFLAGS:-} ${ROCKSDB_PROFILE:-}" | sha256sum | cut -c1-12)
  export ROCKSDB_STATIC=1 ROCKSDB_LIB_DIR
  ROCKSDB_LIB_DIR=$cache/rocksdb/static-$(rocksdb_version)-$key
  [[ -e $ROCKSDB_LIB_DIR/librocksdb.a ]] && return
  say "compiling RocksDB (once on this machine)"
  "$root/deploy/lib/build-rocksdb" "$ROCKSDB_LIB_DIR" "$@" >&2 || fail "RocksDB could not be compiled; see the compiler's output above"
}

# The command that `compile` runs cargo under, if any.
cargo_prefix=()

# Makes `compile` run cargo with these arguments in a network namespace that has only loopback, if one can be created.
isolate_network() {
  if ! unshare --net true 2>/dev/null; then
    say "running the tests in this machine's network namespace: creating one needs root"
    return
  fi
  ensure_packages iproute2 ip
  [[ " $* " =~ \ --(offline|frozen)\  ]] || (cd "$root" && cargo fetch --quiet)
  cargo_prefix=(env CARGO_NET_OFFLINE=true unshare --net sh -c 'ip link set lo up && exec "$@"' sh)
}

# Makes clippy the compiler of the workspace's crates in development builds, which saves checking everything a second time.
lint_while_compiling() { RUSTC_WORKSPACE_WRAPPER=$(command -v clippy-driver) && export RUSTC_WORKSPACE_WRAPPER; }

# Runs cargo in the clone, with the cached RocksDB. Release builds always link the static library: conda-forge's has no
# hardware CRC32, and a binary that links it runs only on this machine.
run_cargo() (
  if [[ " $* " == *" --release "* || " $* " == *" -r "* || " $* " == *" --profile dist "* || $1 == bench ]]; then
    unset RUSTC_WORKSPACE_WRAPPER
    [[ ${ROCKSDB_LIB_DIR:-} ]] || use_static_rocksdb
  else
    [[ ${ROCKSDB_LIB_DIR:-} ]] || use_prebuilt_rocksdb || ROCKSDB_PROFILE=debug use_static_rocksdb
  fi
  # With huge pages for its allocator, rustc is about 7% faster.
  export MALLOC_CONF=${MALLOC_CONF:-thp:always,metadata_thp:always}
  # A process that outlives its test must not keep the lock.
  [[ ! ${build_lock:-} ]] || exec {build_lock}>&-
  # Tests that rewrite a generated file find the clone in YUNBASE_CLONE.
  cd "$root" && YUNBASE_CLONE=$root exec "${cargo_prefix[@]}" cargo "$@"
)

# cargo_on_copy <cargo command> <argument ...>: runs cargo on the copy as it is. Relative paths still start at the clone.
cargo_on_copy() { run_cargo "$1" --manifest-path "$source_copy/Cargo.toml" "${@:2}"; }

# compile <cargo command> <argument ...>: updates the copy and runs cargo on it. A change to the lock file goes back to the clone.
compile() (
  local locked status=0
  lock_build && copy_source || return
  locked=$(<"$source_copy/Cargo.lock")
  cargo_on_copy "$@" || status=$?
  [[ $locked == "$(<"$source_copy/Cargo.lock")" ]] || cp "$source_copy/Cargo.lock" "$root/"
  return "$status"
)

# Runs a cargo command that writes to the source or needs its own layout. It must not leave anything in the shared build.
cargo_in_clone() { register_clone && CARGO_TARGET_DIR=$programs/target run_cargo "$@"; }

# Builds programs that serve requests.
build() { compile build --locked --release "$@"; }

# build_for_tests <option that selects targets ...>: builds them as deploy/test does. Naming one small test makes cargo enable
# the features that tests use; without them it would compile the workspace a second time.
build_for_tests() { compile build --locked --workspace --test sandbox "$@"; }

# Links built programs into `$programs`, and points `$cache/bin` to that folder. The caller has held the lock since it built them.
link_programs() {
  local name
  register_clone
  for name; do
    ln -f "$CARGO_TARGET_DIR/$profile/$name" "$programs/" 2>/dev/null || install "$CARGO_TARGET_DIR/$profile/$name" "$programs/" || return
  done
  ln -sfn "$programs" "$cache/bin"
}

# Builds and links the release programs of the named packages.
install_programs() (lock_build && build "${@/#/--package=}" --bins && link_programs "$@")

# Sets `yunbase` to the binary that is shipped. It takes much longer to build than that of `build_yunbase`.
build_shipped() { yunbase=$("$root/deploy/lib/build-shipped"); }

build_yunbase() {
  say "building yunbase"
  if [[ $profile == release ]]; then
    install_programs yunbase
  else
    lint_while_compiling || true
    (lock_build && build_for_tests --bin yunbase && link_programs yunbase)
  fi
  # shellcheck disable=SC2034 # For the calling script.
  yunbase=$programs/yunbase
}
