# Inserts and reads on the Rust SDK's stream, compared with etcd.
# An insert stores 1 KiB durably on a quorum, and a read by id is linearizable in both. Clients are spread over the three nodes.
# * etcd is Debian's, with default settings apart from a larger quota and less logging. It keeps the history of every key, so its
#   memory grows with the number of puts.
# * etcd receives one gRPC call per request, and yunbase batches of requests on one stream. This difference is part of the ratio.
# * --full also times the start of three loaded nodes after a clean shutdown, and the catch-up of a node that missed as many
#   inserts, with its effect on the insert p99 of 64 clients.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"
# shellcheck source=deploy/benchmarks/etcd.sh
source "$benchmarks/etcd.sh"

etcd_load=${ETCD_LOAD_BIN:-$(build_example etcd_load)}
documents=${BENCH_DOCUMENTS:-1000000}

# compare <workload of yunbase> <workload of etcd> <clients>
compare() {
  local options=(--clients "$3" --seconds "$seconds" --warmup-seconds "$warmup_seconds" --records "${BENCH_RECORDS:-20000}")
  bench "$1" "${options[@]}" --server-cpu | record yunbase
  # etcd is fastest with one connection per member.
  "$etcd_load" "$2" "${options[@]}" --endpoints "$etcd_urls" --connections 3 "${etcd_pids[@]/#/--pid=}" | record peer
}

load_documents() { bench read --clients 1 --seconds 0.1 --records "$documents" --keep >/dev/null; }
insert_p99_us() { bench insert --clients 64 --seconds "$seconds" | json it.p99_us; }

measure_restart() {
  say "loading $documents documents"
  load_documents
  stop_yunbase
  local began=$EPOCHREALTIME
  "$yunbase" dev --dir "$dev" --detach >/dev/null
  note ready_s "$(seconds_since "$began")"
  note documents "$documents"
  read -ra pids <<<"$(dev_pids "$dev")"
}

measure_catch_up() {
  say "catch-up of a node that missed $documents inserts"
  note p99_before_us "$(insert_p99_us)"
  kill -KILL "${pids[2]}"
  load_documents
  local began=$EPOCHREALTIME lag
  "$yunbase" dev restart-node 3 --dir "$dev" >/dev/null
  note p99_during_us "$(insert_p99_us)"
  for _ in {1..600}; do
    lag=$("$yunbase" status --target "$dev" -o json | json 'Math.max(...it.groups.flatMap(g => g.replicas.map(r => r.lag ?? 1e9)))')
    ((lag > 100)) || { note caught_up_s "$(seconds_since "$began")"; return; }
    sleep 0.5
  done
  fail "the node did not catch up within 5 minutes"
}

start_etcd "$work" $((port + 100))
start_yunbase 3
retry "$etcd_load" put --endpoints "$etcd_urls" --clients 3 --seconds 0.2 --warmup-seconds 0 >/dev/null
sleep 5
note yunbase_idle_mib "$(largest_mib VmRSS "${pids[@]}")"
note peer_idle_mib "$(largest_mib VmRSS "${etcd_pids[@]}")"
note sync_ms "$(time_writes if=/dev/zero bs=1024 count=500 oflag=dsync | json 'it * 1000 / 500')"
for clients in 1 64 256; do
  for ((round = 1; round <= rounds; round++)); do
    say "$clients clients, round $round"
    compare insert put "$clients"
    compare read range "$clients"
  done
done
note yunbase_peak_mib "$(largest_mib VmHWM "${pids[@]}")"
note peer_peak_mib "$(largest_mib VmHWM "${etcd_pids[@]}")"
stop_jobs
if [[ ${BENCH_FULL:-} ]]; then
  measure_restart
  measure_catch_up
fi
finish
