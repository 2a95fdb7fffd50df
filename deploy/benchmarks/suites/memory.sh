# The resident memory of the largest of three nodes with a memory budget, idle and under load.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

seconds=${BENCH_SECONDS:-8}
start_small_servers 3
sleep 5
note idle_mib "$(largest_mib VmRSS "${pids[@]}")"
note idle_anonymous_mib "$(largest_mib RssAnon "${pids[@]}")"
# Reads come first, on more data than the block cache holds, so that the inserts run with a full cache.
for workload in read insert; do
  bench "$workload" --clients 64 --seconds "$seconds" --warmup-seconds 0 --records "${BENCH_RECORDS:-150000}" --keep | record yunbase
done
note peak_mib "$(largest_mib VmHWM "${pids[@]}")"
finish
