# Large and small objects over S3, compared with Garage.
# * Both keep three copies. 3 clients transfer large objects, and 64 small ones. The example program `s3_load` sends both whole
#   objects over HTTP/1.1, signed without a payload hash and spread over the nodes. Transfers that outlast a run are completed and
#   counted, with their time.
# * Each object is unique random data, so compression and deduplication have no effect. The objects that are read fit in the
#   machine's memory.
# * Garage has default settings, apart from less logging and `data_fsync`, so it syncs content but not metadata. yunbase
#   acknowledges when the content is synced on two nodes and its document on a majority. --no-garage-fsync turns `data_fsync` off.
# * Three parallel plain writes give the upper bound for three copies on the disk. A put also crosses loopback three times, and is
#   hashed for its ETag and its chunk ids.
# * --sdk measures the Rust SDK, which sends only missing chunks: transfers, the time to first byte of a temporary URL, and how much
#   of an edited file is sent and stored again. --full measures memory during a transfer of 10 GiB.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"
# shellcheck source=deploy/benchmarks/garage.sh
source "$benchmarks/garage.sh"

s3_load=${S3_LOAD_BIN:-$(build_example s3_load)}
large_bytes=$((${BENCH_LARGE_MIB:-100} << 20))
# Even the shortest warm-up writes nine copies of a large object.
large=(--clients 3 --seconds "$seconds" --warmup-seconds "${BENCH_WARMUP_SECONDS:-0}")
small=(--clients 64 --seconds "$seconds" --warmup-seconds "$warmup_seconds")
fsync=true
[[ ! ${BENCH_NO_GARAGE_FSYNC:-} ]] || fsync=false

# Each run first flushes what the previous one left unsynced: run_s3 <key id and secret> <argument of s3_load ...>
run_s3() {
  sync -f "$work"
  AWS_ACCESS_KEY_ID=${1% *} AWS_SECRET_ACCESS_KEY=${1#* } "$s3_load" "${@:2}" --bucket demo
}

compare() {
  local workload
  for workload in put get; do
    run_s3 "$yunbase_key" "$workload" "$@" --endpoints "$yunbase_urls" "${pids[@]/#/--pid=}" | record yunbase
    run_s3 "$garage_key" "$workload" "$@" --endpoints "$garage_urls" "${garage_pids[@]/#/--pid=}" | record peer
  done
}

run_sdk() {
  sync -f "$work"
  bench "$@" --server-cpu | record sdk
}

# Prints the size of all chunk stores once it stops changing.
stored_bytes() {
  local before=-1 now=0
  while ((now != before)); do
    before=$now
    sleep 2
    now=$("$yunbase" status --target "$dev" -o json | json 'it.nodes.reduce((sum, node) => sum + node.chunks.stored_bytes, 0)')
  done
  echo "$now"
}

# Prints the number of bytes sent.
upload() { "$yunbase" storage cp "$1" :bench/edited --target "$dev" -o json | json it.moved_bytes; }

measure_edits() {
  local before
  node "$benchmarks/load/edit-file.js" "$work/original" "$work/edited"
  upload "$work/original" >/dev/null
  before=$(stored_bytes)
  note edited_bytes "$(stat -c %s "$work/edited")"
  note edits_sent_bytes "$(upload "$work/edited")"
  note edits_stored_bytes "$((($(stored_bytes) - before) / 3))"
}

# The median of 2000 sequential requests for the first KiB of a file, on one connection.
measure_first_byte() {
  local url
  ensure_packages curl curl
  url=$("$yunbase" storage url :bench/edited --target "$dev")
  for _ in {1..2000}; do printf 'url = "%s"\noutput = /dev/null\n' "$url"; done >"$work/requests"
  curl --silent --show-error --fail --range 0-1023 --write-out '%{time_starttransfer}\n' --config "$work/requests" >"$work/times"
  note first_byte_s "$(sort -g "$work/times" | sed -n 1000p)"
}

head -c "$large_bytes" /dev/urandom >"$work/original"
start_garage $((port + 100)) "$fsync"
garage_key=$(create_garage_key)
start_yunbase 3
yunbase_key=$(json 'it.secretId + " " + it.secretKey' <"$dev/dev.json")
yunbase_urls=$(json 'it.s3.join()' <"$dev/dev.json")
note garage_version "\"$garage_version\""
note garage_fsync "$fsync"
note large_bytes "$large_bytes"
sleep 5
note yunbase_idle_mib "$(largest_mib VmRSS "${pids[@]}")"
note peer_idle_mib "$(largest_mib VmRSS "${garage_pids[@]}")"
for ((round = 1; round <= rounds; round++)); do
  say "round $round"
  sync -f "$work"
  note plain_s "$(time_writes if="$work/original" bs=1M conv=fdatasync)"
  compare "${large[@]}" --object-bytes "$large_bytes" --objects "${BENCH_LARGE_OBJECTS:-3}"
  compare "${small[@]}" --object-bytes 16384 --objects "${BENCH_SMALL_OBJECTS:-500}"
  [[ ${BENCH_SDK:-} ]] || continue
  run_sdk file-put "${large[@]}" --file-bytes "$large_bytes"
  run_sdk file-get "${large[@]}" --file-bytes "$large_bytes"
  run_sdk small-files "${small[@]}"
done
note yunbase_peak_mib "$(largest_mib VmHWM "${pids[@]}")"
note peer_peak_mib "$(largest_mib VmHWM "${garage_pids[@]}")"
stop_jobs
rm -rf "$work"/garage?
if [[ ${BENCH_SDK:-} ]]; then
  say "a file with edits"
  measure_edits
  measure_first_byte
fi
if [[ ${BENCH_FULL:-} ]]; then
  say "10 GiB into a new cluster and out of it"
  start_yunbase 3
  # One file is stored and then read, however short the time is.
  bench file-get --clients 1 --file-bytes $((10 << 30)) --seconds 0.1 --warmup-seconds 0 >/dev/null
  note moved_mib "$(largest_mib VmHWM "${pids[@]}")"
fi
finish
