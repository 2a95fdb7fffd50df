# Reads and writes of WeChat users over HTTP on three nodes, compared with a MongoDB replica set.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"
# shellcheck source=deploy/benchmarks/replica-set.sh
source "$root/deploy/benchmarks/replica-set.sh"

[[ ! ${BENCH_CACHE_MIB:-} ]] || mongodb_cache_gib=$(node -p "$BENCH_CACHE_MIB / 1024")
note mongodb_cache_gib "$mongodb_cache_gib"
packages=$(npm_packages "$root/deploy/benchmarks/query-benchmark")
for orders in ${BENCH_ORDERS:-100000 1000000}; do
  say "$orders orders"
  start_mongodb "$work" $((port + 100)) "$mongodb_cache_gib"
  start_small_servers 3 "${BENCH_CACHE_MIB:-}"
  NODE_PATH=$packages/node_modules node "$benchmarks/load/orders.js" --orders "$orders" \
    --seconds "$seconds" --warmup-seconds "$warmup_seconds" --rounds "$rounds" --dev "$dev" --file "$work/orders.bson" \
    --yunbase "$yunbase" --mongorestore "$mongo/mongorestore" --uri "$mongodb_uri" --mongod-pids "${members[*]}" >>"$results"
  stop_mongodb
  rm -rf "$work"/mongo?
done
finish
