# The load under which deploy/lib/build-shipped records a profile. The compiler optimizes code that never runs here for size, so it
# covers every common kind of request. It needs no other database.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/suite.sh"

ensure_functions_runtime
NODE_PATH=$(npm_packages "$root/deploy/benchmarks/query-benchmark")/node_modules
export NODE_PATH
timing=(--seconds 3 --warmup-seconds 0)
common=(--dev "$dev" --file "$work/orders.bson" --yunbase "$yunbase" --rounds 1 "${timing[@]}")

for shared in true false; do
  say "functions with shared_workers=$shared"
  start_yunbase 3 preset=production "shared_workers=$shared"
  "$yunbase" deploy "$benchmarks/shop/functions" --target "$dev"
  node "$benchmarks/load/apps.js" "${common[@]}" --rounds 2
done

say "documents and files"
start_yunbase 3 preset=production
node "$benchmarks/load/orders.js" "${common[@]}" --orders 50000
"$yunbase" policy preset open --target "$dev"
for workload in insert read query ycsb-a txn sdk-txn bulk-upsert watch small-files invoke; do
  bench "$workload" --clients 16 --records 2000 "${timing[@]}"
done
for workload in file-put file-get; do bench "$workload" --clients 2 --file-bytes $((16 << 20)) "${timing[@]}"; done
export YUNBASE_BACKUP_REPO=$work/backups YUNBASE_BACKUP_PASSWORD=training
"$yunbase" backup create --target "$dev" --env demo
"$yunbase" backup restore --target "$dev" --env demo --as copy --yes

say "queries"
start_yunbase 1 auto_indexes=false
node "$benchmarks/query-benchmark/train.js" "$dev" "$work/dump"
