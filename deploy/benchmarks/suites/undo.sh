# An undo of a wrong bulk update, on three nodes that keep taking orders.
# * One update overwrites the price and the stock of all goods, which have 1 KiB each, and `db undo --counter stock` reverts it.
#   The time of the undo includes its preview. The same is first done with a tenth of the goods.
# * Meanwhile, signed-in users call a function that lowers a stock and adds an order, at --rate calls a second (100), without retries.
# * Afterwards each good must have its price, and its stock less its orders. The memory is that of the node that grew most during the undo.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

ensure_functions_runtime
NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH
start_small_servers 3
node "$benchmarks/load/undo.js" --dev "$dev" --yunbase "$yunbase" --work "$work" --rate "${BENCH_RATE:-100}" \
  --documents "${BENCH_DOCUMENTS:-200000}" >>"$results"
finish
