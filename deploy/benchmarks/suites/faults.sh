# What phones and the owner see while one of three nodes has a fault, or all of them. The method is in docs/internals/benchmark-methods.md.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

unshare --net --mount --pid --fork true || fail "faults cannot create its namespaces; run it as root"
unpack_packages nginx nginx caddy caddy
ensure_packages iproute2 ip nftables nft gcc cc
ensure_functions_runtime
YUNBASE_MINI_PROGRAM_DIR=$(npm_packages "$root/node/tests/clients/mini-program")
export YUNBASE_MINI_PROGRAM_DIR

rows=${BENCH_OUT:-$work}/faults status=0
"$benchmarks/faults/run" --work "$work" --out "$rows" --only "${BENCH_ONLY:-}" --seconds "${BENCH_SECONDS:-}" --rate "${BENCH_RATE:-}" \
  --client "${BENCH_CLIENT:-}" --proxies "${BENCH_PROXIES:-}" &
wait $! || status=$?
# The table includes the rows that other runs have saved.
if compgen -G "$rows/*/result.json" >/dev/null; then
  cat "$rows"/*/result.json >"$results"
  finish
fi
exit "$status"
