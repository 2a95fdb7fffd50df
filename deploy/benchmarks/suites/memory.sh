# The resident memory of the largest of three nodes with a memory budget, idle and under load.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

seconds=${BENCH_SECONDS:-8}
NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH
start_small_servers 3
sleep 5
note idle_mib "$(largest_mib VmRSS "${pids[@]}")"
note idle_anonymous_mib "$(largest_mib RssAnon "${pids[@]}")"
# Reads come first, on more data than the block cache holds, so that the inserts run with a full cache.
node "$benchmarks/load/orders.js" --orders "${BENCH_RECORDS:-150000}" --seconds "$seconds" --warmup-seconds 0 --rounds 1 \
  --dev "$dev" --file "$work/orders.bson" --yunbase "$yunbase" >>"$results"
note peak_mib "$(largest_mib VmHWM "${pids[@]}")"
finish
