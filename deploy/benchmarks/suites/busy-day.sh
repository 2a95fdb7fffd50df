# An app with many functions whose calls arrive regardless of earlier ones, compared with a plain Node.js server on MongoDB.
# * Every answer must name its caller, its function and only that function's secret, and have the right orders. Each buyer must see
#   a different stock, and the final stock must match. A wrong answer counts as a failed call, and fails the suite.
# * After the row `unawaited`, each answered call must have stored one document under its own user, or the suite fails.
# * The nodes and the peer's Node.js server are restarted for each row, and the nodes forget which functions were in use. MongoDB
#   keeps running. Memory is sampled up to twice a second from the warm-up on.
# * The row `capacity` searches in steps of 4 s, to within 9%. It limits the p99, because a server with an unbounded queue fails no
#   call in a short run.
# * The first run installs packages with npm. After --prepare, runs with the same YUNBASE_BENCH_DATA need no network. A run replaces
#   the saved results with the rows that it measured.
#
#   deploy/benchmark busy-day --mode shared --nodes 1    # --mode processes turns shared_workers off
#
# Calls use keep-alive connections and are retried as by the Mini Program client. A p99 covers correct answers, with their retries. Here
# and in `grown-shop`, a saved result lists its 50 slowest calls under `slowest`, with their functions and times.
#
# The function of rank k gets a share of the calls proportional to 1/k. It queries the caller's newest 20 orders unless the row says
# otherwise; buyers use `runTransaction`. Half of the functions bring one of three older versions of `wx-server-sdk`, a sixth use axios
# and moment, and three have a secret of their own.
#
# The peer is one `node:http` process on a replica set with as many members as the cluster has nodes. It uses majority reads, journaled
# majority writes and a cache of 0.5 GiB. It does less than yunbase: it checks no session, quota or idempotency key, keeps no log and
# loads neither axios nor moment, and its functions call each other directly.
#
# The restart row divides its calls among five restarts. Each part begins when `/readyz` answers 200, and MongoDB keeps running. It
# omits the several seconds in which a node loads its functions.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

functions=${BENCH_FUNCTIONS:-100}
# The budget that a node chooses on a machine of 2 GiB.
export YUNBASE_TOTAL_MEMORY_MIB=1536
ensure_functions_runtime
NODE_PATH=$(npm_packages "$root/deploy/benchmarks/query-benchmark")/node_modules
export NODE_PATH
# shellcheck source=deploy/benchmarks/replica-set.sh
[[ ${BENCH_NO_PEER:-} ]] || source "$root/deploy/benchmarks/replica-set.sh"
# A kept cluster is used again only for the same app and ports.
app=$({ echo "$functions $port"; cat "$benchmarks/busy-day/project.js" "$benchmarks/load/shop.js"; } | sha256sum | cut -c1-8)

IFS=, read -ra sizes <<<"${BENCH_NODES:-1,3}"
for nodes in "${sizes[@]}"; do
  say "cluster of $nodes"
  dev=$(realpath -m "${YUNBASE_BENCH_DATA:-$work}/busy-day-$nodes-$app")
  folder=$(mktemp -d -p "$work")
  peer=()
  if [[ ! ${BENCH_NO_PEER:-}${BENCH_PREPARE:-} ]]; then
    start_mongodb "$folder" $((port + 100)) "$mongodb_cache_gib" "$nodes"
    peer=(--uri "$mongodb_uri" --mongorestore "$mongo/mongorestore" --mongodb-pids "${members[*]}" --node "$(worker_node)" --peer-port $((port + 110)))
  fi
  node "$benchmarks/busy-day/main.js" --yunbase "$yunbase" --dev "$dev" --work "$folder" --nodes "$nodes" --port "$port" \
    --modes "${BENCH_MODE:-shared,processes}" --only "${BENCH_ONLY:-}" --functions "$functions" --rate "${BENCH_RATE:-100}" \
    --seconds "${BENCH_SECONDS:-}" --warmup-seconds "${BENCH_WARMUP_SECONDS:-}" --prepare "${BENCH_PREPARE:-}" "${peer[@]}" >>"$results" &
  wait $!
  stop_jobs
  members=()
done
[[ ! ${BENCH_PREPARE:-} ]] || exit 0

wrong=$(grep -c '"wrong":[1-9]' "$results" || true)
note functions "$functions"
finish
((wrong == 0)) || fail "$wrong of the runs had wrong answers"
