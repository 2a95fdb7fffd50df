# Sourced by deploy/test: runs its steps, alone or in lanes, and sums up their results. Lanes are separate processes, so all
# results are appended to files in `$logs`.
# shellcheck shell=bash
# shellcheck disable=SC2154 # The calling script sets root, logs, arguments, commit, steps and keep_going.

# The name of the lane that this process runs, if any.
lane=

# is_among <word> <word ...>
is_among() {
  local word
  for word in "${@:2}"; do [[ $word != "$1" ]] || return 0; done
  return 1
}

# record_time <name> <value of SECONDS at its start>
record_time() { printf '%5d s  %s%s\n' $((SECONDS - $2)) "$1" "${lane:+ ($lane)}" >>"$logs/times"; }

# record_counts <passed> <failed>
record_counts() {
  echo "$1 $2" >>"$logs/counts"
  (($2 == 0)) || step_failed=yes
}

# record_failure <message>: counts a failure that belongs to no test.
record_failure() {
  record_counts 0 1
  echo "failed: $1" >>"$logs/failures"
}

# Succeeds if no further step may start.
is_stopped() { [[ ! $keep_going && -e $logs/failures ]]; }

# is_due <step ...>: succeeds if one of the steps belongs to this run and may still start.
is_due() {
  local name
  ! is_stopped || return 1
  for name; do
    if is_among "$name" "${steps[@]}" && [[ ! -e $logs/started/$name ]]; then return 0; fi
  done
  return 1
}

# run_steps <step ...>: calls `run_step` for those that are due. Lanes may name the same step; the first to reach it runs it.
run_steps() {
  for current_step; do
    is_due "$current_step" || continue
    (set -o noclobber && : >"$logs/started/$current_step") 2>/dev/null || continue
    step_failed='' watched=()
    run_step "$current_step"
    [[ $step_failed ]] || ((${#watched[@]} == 0)) || remember_pass
    [[ ! $step_failed ]] || echo "$current_step" >>"$logs/failed-steps"
  done
}

# timed <name> <command ...>: runs a command, records its duration, and keeps its output in `$logs/output$lane`. A lane prints
# the output when the command has ended, so that it does not mix with the other lane's.
timed() {
  local name=$1 began=$SECONDS status=0 output=$logs/output$lane
  shift
  say "$name"
  if [[ $lane ]]; then
    ("$@") >"$output" 2>&1 || status=$?
    flock "$logs" cat <(say "output of: $name" 2>&1) "$output"
  else
    "$@" 2>&1 | tee "$output" || status=$?
  fi
  record_time "$name" "$began"
  return "$status"
}

# step <name> <command ...>: runs a check that counts as one test.
step() {
  if timed "$@"; then
    record_counts 1 0
  else
    record_counts 0 1
    { printf 'failed: %s\n' "$1"; tail -n 40 "$logs/output$lane"; } >>"$logs/failures"
  fi
}

# Prints what a log of cargo, `node --test` or Playwright says of the tests that failed. The beginning is enough.
what_failed() {
  awk '
    /^failures:$/ || /^ +Summary / || /^ *not ok / || /^  +[0-9]+\) / { shown = 1 }
    /^test result: / || /^ *ok / || /^  +[0-9]+ failed$/ { shown = 0 }
    shown && ++lines <= 150
  ' "$1"
}

# count <pass or fail> <log>: prints how many tests had that result.
count() {
  sed -nE "s/^ +Summary .* ([0-9]+) $1ed.*/\1/p; s/^test result: .* ([0-9]+) $1ed; .*/\1/p; s/^(# |ℹ )$1 ([0-9]+)$/\2/p
    s/^ +([0-9]+) $1ed( \(.*)?$/\1/p" "$2" | awk '{s+=$1} END {print s+0}'
}

# tests <name> <command ...>: runs a test runner and counts its tests. A runner that fails without a failed test counts as one.
tests() {
  local status=0 output=$logs/output$lane failed
  timed "$@" || status=$?
  failed=$(count fail "$output")
  ((status == 0 || failed > 0)) || failed=1
  record_counts "$(count pass "$output")" "$failed"
  ((failed == 0)) || { printf 'failed: %s\n' "$1"; what_failed "$output"; } >>"$logs/failures"
}

# Runs a command in a new network namespace that has only loopback.
in_own_network() { unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$@"; }

# in_lanes <function ...>: runs functions of deploy/test at the same time, each in a process and a network namespace of its own.
# Without root there are no namespaces to keep their ports apart, so they run in turn.
in_lanes() {
  local name began=$SECONDS
  local -A pids=()
  if ! unshare --net true 2>/dev/null; then
    for name; do "$name"; done
    return
  fi
  for name; do
    YUNBASE_TEST_STATE="$SECONDS $commit $logs" YUNBASE_TEST_LANE=$name in_own_network "$root/deploy/test" "${arguments[@]}" &
    pids[$name]=$!
  done
  for name; do
    wait "${pids[$name]}" || record_failure "lane $name ended before its last step"
  done
  (($# == 1)) || record_time "both lanes" "$began"
}

# Prints the failures once more, the times and the totals. Fails if a test has failed.
summary() {
  local name waiting=()
  [[ ! -e $logs/failures ]] || cat "$logs/failures"
  record_time "total" 0
  cat "$logs/times"
  for name in "${steps[@]}"; do [[ -e $logs/started/$name ]] || waiting+=("$name"); done
  [[ ! -e $logs/failed-steps ]] || echo "failed steps: $(paste -sd, "$logs/failed-steps")"
  ((${#waiting[@]} == 0)) || echo "steps that did not run: $(IFS=, && echo "${waiting[*]}")"
  awk '{passed += $1; failed += $2} END {printf "%d passed, %d failed\n", passed, failed; exit failed > 0}' "$logs/counts"
}
