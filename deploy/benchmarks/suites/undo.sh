# An undo of a wrong bulk update, on three nodes that keep taking orders.
# * One update overwrites the price and the stock of all goods, which have 1 KiB each, and `db undo --counter stock` reverts it.
#   The time of the undo includes its preview. The same is first done with a tenth of the goods.
# * Meanwhile, signed-in users call a function that lowers a stock and adds an order, at --rate calls a second (100), without retries.
# * Afterwards each good must have its price, and its stock less its orders. The memory is that of the node that grew most during the undo.
# * YUNBASE_PREVIOUS_BIN names a release up to 0.5.0. A cluster that it creates keeps no history until its upgrade is finalized, so
#   `yunbase bench` on such a cluster and on a new one, both served by this program, gives the cost of the history for writes.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

ensure_functions_runtime
NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH
start_small_servers 3
node "$benchmarks/load/undo.js" --dev "$dev" --yunbase "$yunbase" --work "$work" --rate "${BENCH_RATE:-100}" \
  --documents "${BENCH_DOCUMENTS:-200000}" >>"$results"

# compare_writes <name of the runs> <program that creates the cluster>
compare_writes() {
  local program workload
  stop_yunbase
  rm -rf "$dev"
  for program in "$2" "$yunbase"; do
    stop_yunbase
    "$program" dev --nodes 3 --port "$port" --dir "$dev" --detach >"$work/log" 2>&1
  done
  "$yunbase" cluster upgrade status --target "$dev" >&2
  for workload in insert ycsb-f; do
    bench "$workload" --clients 32 --records 10000 --seconds "$seconds" --warmup-seconds "$warmup_seconds" --server-cpu | record "$1"
  done
}

if [[ ${YUNBASE_PREVIOUS_BIN:-} ]]; then
  for _ in $(seq "$rounds"); do
    compare_writes yunbase "$yunbase"
    compare_writes peer "$YUNBASE_PREVIOUS_BIN"
  done
fi
finish
