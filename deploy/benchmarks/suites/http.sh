# Requests of WeChat users over HTTP. docs/internals/benchmark-methods.md gives the method.
# * The row `mongodb` compares reads and writes on three nodes with a MongoDB replica set.
# * The other rows, together `requests`, compare five requests with a Node.js server on MongoDB, and with YUNBASE_PREVIOUS_BIN.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"
# shellcheck source=deploy/benchmarks/replica-set.sh
source "$root/deploy/benchmarks/replica-set.sh"

NODE_PATH=$(npm_packages "$root/deploy/benchmarks/query-benchmark")/node_modules
export NODE_PATH

compare_with_mongodb() {
  local orders cache_gib=$mongodb_cache_gib
  [[ ! ${BENCH_CACHE_MIB:-} ]] || cache_gib=$(node -p "$BENCH_CACHE_MIB / 1024")
  note mongodb_cache_gib "$cache_gib"
  for orders in ${BENCH_ORDERS:-100000 1000000}; do
    say "$orders orders"
    start_mongodb "$work" $((port + 100)) "$cache_gib"
    start_small_servers 3 "${BENCH_CACHE_MIB:-}"
    node "$benchmarks/load/orders.js" --orders "$orders" \
      --seconds "$seconds" --warmup-seconds "$warmup_seconds" --rounds "$rounds" --dev "$dev" --file "$work/orders.bson" \
      --yunbase "$yunbase" --mongorestore "$mongo/mongorestore" --uri "$mongodb_uri" --mongod-pids "${members[*]}" >>"$results"
    stop_mongodb
    rm -rf "$work"/mongo?
  done
  stop_yunbase
}

# Creates a cluster, runs it as background jobs, and sets `pids`: serve_cluster <program> <folder> <first port> <nodes>
# The nodes of `dev` would also note each request and repeat some reads, which those of `serve` do not.
serve_cluster() {
  local yunbase=$1 dev=$2 port=$3 node
  start_yunbase "$4"
  stop_yunbase
  pids=()
  for node in "$dev"/node[0-9]; do
    "$yunbase" serve --config "$node/yunbase.toml" 2>>"$node/node.log" &
    pids+=($!)
  done
}

# compare_requests <nodes> <rows, separated by spaces>
compare_requests() {
  say "cluster of $1"
  # The budget that a node chooses on a machine of 2 GiB.
  local -x YUNBASE_TOTAL_MEMORY_MIB=1536
  local folder sides key=benchmark
  folder=$(mktemp -d -p "$work")
  serve_cluster "$yunbase" "$folder/yunbase" "$port" "$1"
  sides=(--yunbase "$yunbase" --yunbase-pids "${pids[*]}")
  if [[ ${YUNBASE_PREVIOUS_BIN:-} ]]; then
    serve_cluster "$YUNBASE_PREVIOUS_BIN" "$folder/previous" $((port + 200)) "$1"
    sides+=(--previous "$YUNBASE_PREVIOUS_BIN" --previous-pids "${pids[*]}")
  fi
  if [[ ! ${BENCH_NO_PEER:-} ]]; then
    start_mongodb "$folder" $((port + 100)) "$mongodb_cache_gib" "$1"
    "$(worker_node)" "$benchmarks/shop/server.js" $((port + 110)) "$mongodb_uri" "$key" &
    sides+=(--uri "$mongodb_uri" --mongorestore "$mongo/mongorestore" --peer-port $((port + 110)) --peer-pids "$! ${members[*]}" --peer-key "$key")
  fi
  # Workers are started and V8 optimizes their code during the first seconds.
  node "$benchmarks/requests/main.js" --work "$folder" --nodes "$1" --only "$2" --orders "${BENCH_RECORDS:-50000}" \
    --seconds "$seconds" --warmup-seconds "${BENCH_WARMUP_SECONDS:-10}" --rounds "$rounds" \
    --rate "${BENCH_RATE:-100}" --calls "${BENCH_CALLS:-5000}" "${sides[@]}" >>"$results" &
  wait $!
  stop_jobs
  members=()
  rm -rf "$folder"
}

read -ra requests <<<"$(node -p 'require(process.argv[1]).ROWS.map(({ row }) => row).join(" ")' "$benchmarks/requests/rows.js")"
only=,${BENCH_ONLY:-mongodb,requests},
rows=()
for row in "${requests[@]}"; do [[ $only != *,$row,* && $only != *,requests,* ]] || rows+=("$row"); done
if [[ $only != *,mongodb,* && ${#rows[@]} == 0 ]]; then
  # The value may be meant for another suite.
  say "warning: --only names no row of http, so all run; they are mongodb and requests, which is ${requests[*]}"
  only=,mongodb, rows=("${requests[@]}")
fi

[[ $only != *,mongodb,* ]] || compare_with_mongodb
if ((${#rows[@]})); then
  ensure_functions_runtime
  IFS=, read -ra sizes <<<"${BENCH_NODES:-1,3}"
  for nodes in "${sizes[@]}"; do compare_requests "$nodes" "${rows[*]}"; done
fi
finish
