# The bytes, requests and CPU time that a shop with years of data costs on one small node.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

# The bucket is a stand-in that checks no signature.
export AWS_ACCESS_KEY_ID=benchmark AWS_SECRET_ACCESS_KEY=benchmark YUNBASE_BACKUP_PASSWORD=benchmark
unpack_packages nginx nginx
NODE_PATH=$(npm_packages "$root/deploy/benchmarks/query-benchmark")/node_modules
export NODE_PATH

# measure <orders> <rows>: runs those of the rows that were asked for, on a new node.
measure() {
  local row rows=()
  for row in $2; do [[ ,${BENCH_ONLY:-$row}, != *,$row,* ]] || rows+=("$row"); done
  ((${#rows[@]})) || return 0
  start_small_servers 1
  node "$benchmarks/years/main.js" --yunbase "$yunbase" --dev "$dev" --work "$(mktemp -d -p "$work")" --orders "$1" \
    --seconds "$seconds" --rounds "$rounds" "${rows[@]}" >>"$results"
}

for orders in ${BENCH_ORDERS:-200000 2000000}; do
  say "$orders orders"
  measure "$orders" 'list unpaid backup cache purge'
done
measure 0 'line segments'
finish
