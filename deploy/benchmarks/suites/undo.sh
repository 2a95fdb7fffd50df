# An undo of a wrong bulk update, on three nodes that keep taking orders.
# * One update overwrites the price and the stock of all goods, which have 1 KiB each, and `db undo --counter stock` reverts it.
#   The time of the undo includes its preview. The same is first done with a tenth of the goods.
# * Meanwhile, signed-in users call a function that lowers a stock and adds an order, at --rate calls a second (100), without retries.
# * Afterwards each good must have its price, and its stock less its orders. The memory is that of the node that grew most during the undo.
# * With YUNBASE_PREVIOUS_BIN, a release without a history, both programs then serve `yunbase bench` in turn. That gives the cost for writes.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

ensure_functions_runtime
NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH
start_small_servers 3
node "$benchmarks/load/undo.js" --dev "$dev" --yunbase "$yunbase" --work "$work" --rate "${BENCH_RATE:-100}" \
  --documents "${BENCH_DOCUMENTS:-200000}" >>"$results"

# compare_writes <name of the runs> <program>
compare_writes() {
  local workload
  stop_yunbase
  rm -rf "$dev"
  "$2" dev --nodes 3 --port "$port" --dir "$dev" --detach >"$work/log" 2>&1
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
