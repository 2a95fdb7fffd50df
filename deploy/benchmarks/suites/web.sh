# An Express app as an HTTP function on one node, compared with the same app reached directly.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

ensure_functions_runtime
ulimit -n "$(ulimit -Hn)"
app=$work/web
mkdir "$app"
cp -r "$(npm_packages "$root/node/tests/web")/node_modules" "$app/"
cp "$benchmarks/load/express-app.js" "$app/app.js"
echo 'exec node app.js' >"$app/scf_bootstrap"
echo '{"triggers": [{"type": "http", "path": "/web/*"}]}' >"$app/config.json"
PORT=$((port + 100)) "$(worker_node)" "$app/app.js" &
direct=$!
start_small_servers 1
"$yunbase" fn deploy "$app" --target "$dev" >/dev/null
node "$benchmarks/load/web.js" --dev "$dev" --direct-port $((port + 100)) --direct-pid "$direct" --rounds "$rounds" \
  --seconds "$seconds" --warmup-seconds "${BENCH_WARMUP_SECONDS:-$seconds}" >>"$results"
finish
