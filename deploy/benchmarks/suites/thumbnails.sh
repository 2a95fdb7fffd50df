# Thumbnails of a photograph on one node, compared with sharp and with an ordinary file.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

packages=$(npm_packages "$root/node/tests/clients/web-apps")
NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH
start_small_servers 1
node "$benchmarks/load/thumbnails.js" --dev "$dev" --yunbase "$yunbase" --packages "$packages" --rounds "$rounds" \
  --seconds "$seconds" --warmup-seconds "${BENCH_WARMUP_SECONDS:-1}" >>"$results"
finish
