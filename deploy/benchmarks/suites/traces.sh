# The functions of the suite `apps` on three nodes, with and without traces.
# 32 clients call them, and the policy setting `traces` is switched between the measurements. Single rounds vary by more than traces
# cost, so use --rounds 12 --warmup-seconds 2 and take the median.
# The policy setting `shared_workers` is off.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

ensure_functions_runtime
NODE_PATH=$(npm_packages "$root/deploy/benchmarks/query-benchmark")/node_modules
export NODE_PATH
start_yunbase 3 preset=production shared_workers=false
"$yunbase" deploy "$benchmarks/shop/functions" --target "$dev" >/dev/null
node "$benchmarks/load/apps.js" --seconds "$seconds" --warmup-seconds "${BENCH_WARMUP_SECONDS:-5}" --rounds "$rounds" \
  --dev "$dev" --file "$work/orders.bson" --yunbase "$yunbase" --peer untraced >>"$results"
finish
