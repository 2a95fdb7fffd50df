# An import into three nodes, and index builds with and without concurrent writers.
# The input is JSON lines of 300 bytes with unordered ids, sent in eight concurrent exactly-once requests of up to 1,000 documents.
# All three replicas build the index, in steps of 2,000 documents with two steps in flight.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

documents=${BENCH_DOCUMENTS:-1000000}

nodes_cpu_ms() {
  local pid
  for pid in "${pids[@]}"; do cat "/proc/$pid/stat"; done | awk '{sub(/.*\) /, ""); sum += ($12 + $13) * 10} END {print sum}'
}

# Records the duration of a command, its CPU time and that of the nodes: measure <name> <command ...>
measure() {
  local before times took user system TIMEFORMAT='%R %U %S' LC_ALL=C
  before=$(nodes_cpu_ms)
  times=$({ time "${@:2}" >/dev/null 2>"$work/log"; } 2>&1) || fail "${*:2} failed: $(<"$work/log")"
  read -r took user system <<<"$times"
  record "$1" <<<"{\"seconds\":$took,\"user_s\":$user,\"system_s\":$system,\"nodes_ms\":$(($(nodes_cpu_ms) - before))}"
}

build_index() {
  local indexes
  "$yunbase" db index create rows "$1" --target "$dev" || return
  while indexes=$("$yunbase" db index list rows --target "$dev") && [[ $indexes != *'"state":"failed"'* ]]; do
    if grep -q "\"$1_1\".*\"state\":\"ready\"" <<<"$indexes"; then return; fi
    sleep 0.1
  done
  return 1
}

written_documents() {
  "$yunbase" db collection list --target "$dev" -o json | json 'it.filter(c => c.name !== "rows").reduce((sum, c) => sum + c.count, 0)'
}

node "$benchmarks/load/write-rows.js" "$work/rows.jsonl" "$documents"
note documents "$documents"
for ((round = 1; round <= ${BENCH_ROUNDS:-1}; round++)); do
  say "round $round"
  start_yunbase 3
  measure import "$yunbase" db import rows "$work/rows.jsonl" --target "$dev"
  measure index build_index n
  "$yunbase" bench insert --clients 8 --value-bytes 300 --seconds 600 --warmup-seconds 0 --target "$dev" >/dev/null 2>&1 &
  sleep 1
  written=$(written_documents)
  measure busy_index build_index score
  note written $(($(written_documents) - written))
  stop_jobs
done
finish
