# Moves an environment between two groups, again and again, while 64 clients read and update it.
# The documents have 1 KiB, and their retained changes move too. Reads and updates are equally frequent. The pause is the one that
# the move reports; the slowest request is measured by the clients, and includes every other delay.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

seconds=${BENCH_SECONDS:-30}
start_yunbase 3
touch "$work/progress"
bench ycsb-a --clients 64 --seconds "$seconds" --warmup-seconds 0 --records "${BENCH_RECORDS:-20000}" --keep >"$work/load" 2>"$work/progress" &
load=$!
# The load reports nothing until it has filled its collection.
retry test -s "$work/progress"
for ((group = 2; ; group = 3 - group)); do
  began=$EPOCHREALTIME
  "$yunbase" env move demo --group "$group" --target "$dev" -o jsonl >"$work/moved"
  # Only moves that end under load count.
  [[ ! -s $work/load && -e /proc/$load ]] || break
  record move <"$work/moved"
  note move_s "$(seconds_since "$began")"
done
wait "$load"
[[ -s $results ]] || fail "no move finished within $seconds s; raise --seconds"
record yunbase <"$work/load"
finish
