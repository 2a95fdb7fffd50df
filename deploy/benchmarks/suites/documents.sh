# Transactions, bulk upserts and the change feed of the Rust SDK on three nodes, compared with a MongoDB replica set and its Node.js driver.
# * A transaction reads two documents of 1 KiB and changes both. A bulk write has 100 upserts by `_id` that each set 1 KiB.
# * One reader follows the feed while the clients insert 1 KiB each. Another then catches up with `--records` inserts.
# * MongoDB receives journaled majority writes, snapshot reads in transactions, and unordered bulk writes.
# * The clients share the cores with the servers, and the driver needs more CPU than the SDK. The table also has the servers' own.
# * Both start with 20,000 documents. The upserts choose among twice as many ids.
# * The feed's rate counts received changes, so the 64 inserting clients limit it. A latency runs from the start of the insert.
#   `catch_up_per_s` measures the feed alone. The target is twice MongoDB's rate.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"
# shellcheck source=deploy/benchmarks/replica-set.sh
source "$benchmarks/replica-set.sh"

NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH

# compare <workload> <clients>
compare() {
  local options=(--clients "$2" --seconds "$seconds" --warmup-seconds "$warmup_seconds" --records "${BENCH_RECORDS:-20000}")
  local peer=("$benchmarks/load/documents.js" --workload "$1")
  [[ $1 != feed ]] || peer=("$benchmarks/load/feed.js")
  for ((round = 1; round <= rounds; round++)); do
    say "$1, $2 clients, round $round"
    bench "$1" "${options[@]}" --server-cpu | record yunbase
    node "${peer[@]}" "${options[@]}" --uri "$mongodb_uri" --pids "${members[*]}" | record peer
  done
}

start_mongodb "$work" $((port + 100)) "$mongodb_cache_gib"
note mongodb_cache_gib "$mongodb_cache_gib"
start_small_servers 3
compare sdk-txn 1
compare sdk-txn 64
compare bulk-upsert 1
compare bulk-upsert 8
compare feed 64
finish
