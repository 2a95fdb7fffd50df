# A shop without declared indexes while it grows and after an import; and with them under overload, in a sale and during a drill.
# docs/internals/benchmark-methods.md gives the method.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

IFS=, read -ra rows <<<"${BENCH_ONLY:-growth,imported,overload,sale,drill}"
for row in "${rows[@]}"; do
  [[ $row =~ ^(growth|imported|overload|highest|excess|purchases|sale|drill)$ ]] || fail "grown-shop has no row '$row'; --help lists the rows"
done
[[ ${BENCH_ORDERS:-} != *' '* ]] || fail "grown-shop takes one --orders, not '$BENCH_ORDERS'"
isolated=(unshare --net --pid --fork --mount-proc --kill-child)
"${isolated[@]}" true || fail "grown-shop cannot create its network and PID namespaces; run it as root"

# The budget that a node chooses on a machine of 2 GiB.
export YUNBASE_TOTAL_MEMORY_MIB=1536 YUNBASE_BACKUP_REPO=$work/row/repository YUNBASE_BACKUP_PASSWORD=benchmark
ensure_packages iproute2 ip
ensure_packages openssl openssl
ensure_functions_runtime
NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH
# A kept cluster is used again only for the same data and ports.
data=$({ echo "$port"; cat "$benchmarks/grown-shop/data.js" "$benchmarks/load/shop.js"; } | sha256sum | cut -c1-8)
saved=${BENCH_OUT:-$work}/grown-shop

status=0
for row in "${rows[@]}"; do
  say "row $row"
  mkdir -p "$work/row" "$saved/$row"
  # The nodes end with the namespace. The shell stays as process 1, to reap stopped nodes.
  npm_config_offline=true "${isolated[@]}" bash -c 'ip link set lo up && "$@"; exit $?' bash \
    node --max-semi-space-size=64 "$benchmarks/grown-shop/main.js" --row "$row" --yunbase "$yunbase" --port "$port" \
    --work "$work/row" --dev "$work/row/cluster" --out "$saved/$row" --kept "${YUNBASE_BENCH_DATA:-$work}/grown-shop-$data" \
    --orders "${BENCH_ORDERS:-}" --seconds "${BENCH_SECONDS:-}" --rate "${BENCH_RATE:-}" --prepare "${BENCH_PREPARE:-}" &
  wait $! || status=1
  rm -rf "$work/row"
done

if compgen -G "$saved/*/result.jsonl" >/dev/null; then
  cat "$saved"/*/result.jsonl >"$results"
  finish
fi
exit "$status"
