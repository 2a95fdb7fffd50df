# An Express app as an HTTP function on one node, compared with the same app reached directly.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

ensure_functions_runtime
NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH
ulimit -n "$(ulimit -Hn)"
app=$work/web
mkdir "$app"
cp -r "$(npm_packages "$root/node/tests/functions/web")/node_modules" "$app/"
cp "$benchmarks/load/express-app.js" "$app/app.js"
echo 'exec node app.js' >"$app/scf_bootstrap"
PORT=$((port + 100)) "$(worker_node)" "$app/app.js" &
direct=$!
start_small_servers 1
"$yunbase" fn deploy "$app" --target "$dev" >/dev/null
node "$benchmarks/load/web.js" --dev "$dev" --direct-port $((port + 100)) --direct-pid "$direct" --rounds "$rounds" \
  --seconds "$seconds" --warmup-seconds "${BENCH_WARMUP_SECONDS:-$seconds}" >>"$results"
finish
