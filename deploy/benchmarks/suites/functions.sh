# Warm function calls on one and three nodes, compared with a bare Node.js HTTP server.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

# V8 takes a few seconds to optimize the code of a new worker.
timing=(--seconds "$seconds" --warmup-seconds "${BENCH_WARMUP_SECONDS:-$seconds}")
ensure_functions_runtime
[[ ! ${BENCH_HOSTILE:-} ]] || packages=$(npm_packages "$root/node/tests/functions")
"$(worker_node)" "$benchmarks/load/echo-server.js" $((port + 100)) &
echo_pid=$!
mkdir "$work/echo"
echo 'exports.main = async (event) => event' >"$work/echo/index.js"

for nodes in 1 3; do
  say "cluster of $nodes"
  start_yunbase "$nodes"
  for clients in 1 8; do bench invoke --clients "$clients" "${timing[@]}" | record "invoke_$nodes"; done
  "$yunbase" fn deploy "$work/echo" --target "$dev" >/dev/null
  node "$benchmarks/load/calls.js" --dev "$dev" --echo-port $((port + 100)) --echo-pid "$echo_pid" --rounds "$rounds" "${timing[@]}" >>"$results"
done

status=0
if [[ ${BENCH_HOSTILE:-} ]]; then
  say "misbehaving functions"
  YUNBASE_DEV_JSON=$dev/dev.json YUNBASE_FUNCTIONS_DIR=$packages node "$root/node/tests/functions/neighbour.bench.js" "$seconds" \
    >"$work/hostile" || status=$?
  note hostile "$(node -p 'JSON.stringify(fs.readFileSync(0, "utf8").trim())' <"$work/hostile")"
fi
finish
exit "$status"
