# Functions that use the database, on three nodes, compared with a plain Node.js server on a MongoDB replica set.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"
# shellcheck source=deploy/benchmarks/replica-set.sh
source "$root/deploy/benchmarks/replica-set.sh"

ensure_functions_runtime
NODE_PATH=$(npm_packages "$root/deploy/benchmarks/query-benchmark")/node_modules
export NODE_PATH
start_mongodb "$work" $((port + 100)) "$mongodb_cache_gib"
note mongodb_cache_gib "$mongodb_cache_gib"
"$(worker_node)" "$benchmarks/shop/server.js" $((port + 110)) "$mongodb_uri" &
server=$!
shared=true
[[ ${BENCH_MODE:-} != processes ]] || shared=false
start_small_servers 3 '' "$shared"
"$yunbase" deploy "$benchmarks/shop/functions" --target "$dev" >/dev/null
# Workers are started and V8 optimizes their code during the first seconds.
node "$benchmarks/load/apps.js" --seconds "$seconds" --warmup-seconds "${BENCH_WARMUP_SECONDS:-10}" --rounds "$rounds" \
  --dev "$dev" --file "$work/orders.bson" --yunbase "$yunbase" --mongorestore "$mongo/mongorestore" --uri "$mongodb_uri" \
  --peer-port $((port + 110)) --peer-pids "$server ${members[*]}" --only "${BENCH_ONLY:-}" >>"$results"
finish
