# Warm function calls on one and three nodes, compared with a bare Node.js HTTP server.
# Each cluster then gets 100,000 pending delayed calls (BENCH_PENDING), and 1,000 that are due together and each insert a document.
# --hostile also calls the echo function through @cloudbase/node-sdk while a second function on its node hangs, crashes or exhausts
# a resource, at most 20 times a second. It fails if the median p99 of three rounds more than doubles. Both callers run in one
# process. Two cases call continuously; they show the cost of any busy client, and are exempt. The first round includes the two
# processes that start before crash loops are throttled.
# --hostile runs without `shared_workers`.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

# V8 takes a few seconds to optimize the code of a new worker.
timing=(--seconds "$seconds" --warmup-seconds "${BENCH_WARMUP_SECONDS:-$seconds}")
ensure_functions_runtime
NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH
[[ ! ${BENCH_HOSTILE:-} ]] || packages=$(npm_packages "$root/node/tests/functions")
"$(worker_node)" "$benchmarks/load/echo-server.js" $((port + 100)) &
echo_pid=$!
mkdir "$work/echo"
echo 'exports.main = async (event) => event' >"$work/echo/index.js"

for nodes in 1 3; do
  say "cluster of $nodes"
  start_small_servers "$nodes"
  "$yunbase" fn deploy "$work/echo" --target "$dev" >/dev/null
  node "$benchmarks/load/calls.js" --dev "$dev" --echo-port $((port + 100)) --echo-pid "$echo_pid" --rounds "$rounds" "${timing[@]}" >>"$results"
  delayed=$(node "$benchmarks/load/delayed.js" "$yunbase" "$dev" "$work")
  note "delayed_$nodes" "$delayed"
done

status=0
if [[ ${BENCH_HOSTILE:-} ]]; then
  say "misbehaving functions"
  # The limit holds between processes: functions in a shared worker delay each other.
  start_yunbase 3 shared_workers=false
  YUNBASE_DEV_JSON=$dev/dev.json YUNBASE_FUNCTIONS_DIR=$packages node "$root/node/tests/functions/neighbour.bench.js" "$seconds" \
    >"$work/hostile" || status=$?
  note hostile "$(node -p 'JSON.stringify(fs.readFileSync(0, "utf8").trim())' <"$work/hostile")"
fi
finish
exit "$status"
