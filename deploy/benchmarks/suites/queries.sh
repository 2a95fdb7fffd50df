# Runs everyday queries on one yunbase node and one mongod with the same orders, indexes and cache size, and checks that
# the answers are equal. Prints a markdown table for each size. Builds what it needs, unless YUNBASE_BIN names a binary,
# and installs MongoDB from conda-forge with micromamba. Fails if an answer differs or yunbase refuses a query.
# Times are medians and include the Node.js client; a ratio below 1 means that yunbase is faster. The keys of `$sample` are those of
# its first run on a node, which is not timed.
#   --orders N     orders in the collection, at least 2000; may be repeated (100000 and 1000000)
#   --cache-mib N  cache size of each database, at least 256 (2048)
#   --only TEXT    only the shapes whose name contains this text
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

mongo=$(mongodb_programs)
packages=$(npm_packages "$benchmarks/query-benchmark")
cache_mib=${BENCH_CACHE_MIB:-2048}
port=${YUNBASE_BENCH_PORT:-23300}
mongo_port=$((port + 9))

status=0
for orders in ${BENCH_ORDERS:-100000 1000000}; do
  say "$orders orders"
  mkdir -p "$work/mongo"
  "$mongo/mongod" --bind_ip 127.0.0.1 --port "$mongo_port" --dbpath "$work/mongo" --nounixsocket \
    --wiredTigerCacheSizeGB "$(node -p "$cache_mib / 1024")" >/dev/null &
  mongod=$!
  # Both databases must have the same indexes.
  YUNBASE_BLOCK_CACHE_MIB=$cache_mib start_yunbase 1 auto_indexes=false || exit 1
  printf '\n%d orders, caches of %d MiB:\n\n' "$orders" "$cache_mib"
  NODE_PATH=$packages/node_modules node "$benchmarks/query-benchmark/main.js" --orders "$orders" --only "${BENCH_ONLY:-}" \
    --work "$work" --dev "$dev" --yunbase "$yunbase" \
    --mongorestore "$mongo/mongorestore" --mongod-port "$mongo_port" --mongod-pid "$mongod" || status=$?
  stop_yunbase
  stop_jobs
  rm -rf "${work:?}"/*
done
exit "$status"
