# Requests of WeChat users over HTTP.
# * The row `mongodb` compares reads and writes on three nodes with a MongoDB replica set.
# * The other rows, together `requests`, compare five requests with a Node.js server on MongoDB, and with YUNBASE_PREVIOUS_BIN.
#
# In `deploy/benchmark http --only mongodb --orders 100000`, each user reads and writes her own 50 orders under the default rule. Below
# 20,000 orders there are too few users, so the suite lifts `user.requests_per_minute` and `user.documents_per_day`.
#
# The primary of three MongoDB members receives majority reads and journaled majority writes. An order has about 450 bytes.
# `--cache-mib N` gives both databases a cache of that size, and adds it to each node's memory budget.
#
#   deploy/benchmark http --only requests                                     # all rows below, on one and three nodes
#   YUNBASE_PREVIOUS_BIN=old/yunbase deploy/benchmark http --only requests    # also another release
#   deploy/benchmark http --only nested --nodes 1 --no-peer --rounds 1 --seconds 30 --no-save   # one row, for a profiler
#
# The peer is like that of `busy-day`, but checks a signed token (HS256).
#
# 1,000 users sign in through a stand-in for WeChat, and each has 50 orders with a declared index. The nodes run `yunbase serve`, with
# the policy that the measured binary's own `init` writes. Each function call is the first numbered attempt of a new idempotency key.
#
# * `get`: A page reads one of the user's orders by its id. Load: 32 clients.
# * `list`: A page reads her newest 20 orders. Load: 32 clients.
# * `newest`: A function reads them. Load: 32 clients.
# * `nested`: A function calls that function. The peer reads them directly. Load: 32 clients.
# * `pay`: A function gets an order, updates it and adds a payment. Load: 32 clients.
# * `steady-newest`, `steady-nested`: As `newest` and `nested`. Load: 5,000 calls (`--calls`) at 100 a second (`--rate`).
#
# * All systems stay up and take turns, round by round. Before each row, 32 clients warm each of them up for 10 s. Each measurement
#   prints the ids of its processes.
# * The peer's CPU time includes MongoDB's. The report divides the rate by the peer's, and the CPU time by the previous release's.
# * Steady calls are divided among the rounds, and the percentiles cover them all.
# * Every list must have exactly the right ids in the right order, and one in 100 is compared field by field. After `pay`, the stored
#   payments and amounts must match the answers. Nothing is retried. A wrong answer counts as a failure, also in the warm-up, and any
#   failure fails the suite.
# * `--records` sets the number of orders, and with it that of the users. Too few users reach `user.requests_per_minute`, and their
#   requests fail.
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
