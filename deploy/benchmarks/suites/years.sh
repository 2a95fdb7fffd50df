# The bytes, requests and CPU time that a shop with years of data costs on one small node.
#
# `deploy/benchmark years --orders 200000` runs one node. It has orders of about 720 bytes with two indexes, and a picture of 1 kB for
# every ten orders; 100 of the buyers sign in. Backups go to an S3 stand-in that counts requests.
#
# CPU time is the whole node's, at 200 queries a second. Users list their own orders under the default rule, and query by status under
# `readonly`. That query finds the 5 orders that remain after 100,000 were paid, or 5 of a fresh status. Users view the picture through
# an nginx cache. Times on the thin line are medians of 15 loads, during the backup of a 40 MiB video.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

# The bucket is a stand-in that checks no signature.
export AWS_ACCESS_KEY_ID=benchmark AWS_SECRET_ACCESS_KEY=benchmark YUNBASE_BACKUP_PASSWORD=benchmark
unpack_packages nginx nginx
NODE_PATH=$(npm_packages "$root/deploy/benchmarks/query-benchmark")/node_modules
export NODE_PATH

# measure <orders> <rows>: runs those of the rows that were asked for, on a new node.
measure() {
  local row rows=()
  for row in $2; do [[ ,${BENCH_ONLY:-$row}, != *,$row,* ]] || rows+=("$row"); done
  ((${#rows[@]})) || return 0
  start_small_servers 1
  node "$benchmarks/years/main.js" --yunbase "$yunbase" --dev "$dev" --work "$(mktemp -d -p "$work")" --orders "$1" \
    --seconds "$seconds" --rounds "$rounds" "${rows[@]}" >>"$results"
}

for orders in ${BENCH_ORDERS:-200000 2000000}; do
  say "$orders orders"
  measure "$orders" 'list unpaid backup cache purge'
done
measure 0 'line segments'
finish
