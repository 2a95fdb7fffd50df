# Sourced after suite.sh: a Garage cluster of three nodes on loopback.
# shellcheck shell=bash

# Pinned, so that a new release does not change what the comparison means.
garage_version=2.2.0
garage_prefix=${cache:?}/tools/garage-$garage_version

# `install_tool` falls back to an unoptimized build, which would distort the comparison.
install_garage() {
  say "installing Garage $garage_version into $garage_prefix"
  if command -v micromamba >/dev/null; then
    micromamba create --quiet --yes --prefix "$garage_prefix" --override-channels --channel conda-forge "garage=$garage_version"
  else
    say "micromamba is missing; compiling Garage takes 10 to 20 minutes on two cores"
    ensure_build_tools
    nice cargo install --locked --quiet --version "=$garage_version" --root "$garage_prefix" --target-dir "${work:?}/target" garage
  fi
}
[[ -x $garage_prefix/bin/garage ]] || install_garage >&2 || fail "could not install Garage $garage_version"

# garage <node> <argument ...>
garage() { RUST_LOG=error "$garage_prefix/bin/garage" -c "$work/garage$1.toml" "${@:2}"; }

garage_is_healthy() { [[ $(garage "$1" json-api GetClusterHealth) == *'"healthy"'* ]]; }

# start_garage <first port> <data_fsync>: creates the bucket `demo`, and sets `garage_pids` and `garage_urls`.
start_garage() {
  local k secret ids=()
  garage_pids=() garage_urls=
  secret=$(od -An -tx1 -N32 /dev/urandom | tr -d ' \n')
  for k in 1 2 3; do
    cat >"$work/garage$k.toml" <<TOML
metadata_dir = "$work/garage$k/meta"
data_dir = "$work/garage$k/data"
data_fsync = $2
metadata_fsync = false
replication_factor = 3
rpc_secret = "$secret"
rpc_bind_addr = "127.0.0.1:$(($1 + 10 * k))"
rpc_public_addr = "127.0.0.1:$(($1 + 10 * k))"
[s3_api]
api_bind_addr = "127.0.0.1:$(($1 + 10 * k + 1))"
s3_region = "us-east-1"
TOML
    # The default level logs every request.
    RUST_LOG=error "$garage_prefix/bin/garage" -c "$work/garage$k.toml" server >"$work/garage$k.log" 2>&1 &
    garage_pids+=($!)
    garage_urls+=${garage_urls:+,}http://127.0.0.1:$(($1 + 10 * k + 1))
  done
  for k in 1 2 3; do ids[k]=$(retry garage "$k" node id --quiet); done
  for k in 1 2 3; do retry garage "$k" node connect "${ids[k % 3 + 1]}"; done
  retry garage 1 layout assign --zone here --capacity 100GB "${ids[@]%@*}"
  retry garage 1 layout apply --version 1
  for k in 1 2 3; do retry garage_is_healthy "$k"; done
  retry garage 1 bucket create demo
} >/dev/null

# Prints the id and the secret of a new key to the bucket.
create_garage_key() {
  retry garage 1 json-api CreateKey '{"name":"bench"}' | json 'it.accessKeyId + " " + it.secretAccessKey'
  retry garage 1 bucket allow --read --write --key bench demo >/dev/null
}
