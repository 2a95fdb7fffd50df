# Sourced by each suite: common options, a temporary folder, the servers' lifetime, and the recording of results.
# shellcheck shell=bash
# shellcheck disable=SC2034 # The suites use the variables.
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"

benchmarks=${root:?}/deploy/benchmarks
seconds=${BENCH_SECONDS:-3}
warmup_seconds=${BENCH_WARMUP_SECONDS:-1}
rounds=${BENCH_ROUNDS:-2}
port=${YUNBASE_BENCH_PORT:-23100}
yunbase=$YUNBASE_BIN
# The cache that MongoDB chooses on a machine of 2 GiB.
mongodb_cache_gib=0.5
work=$(mktemp -d)
dev=$work/yunbase
# One JSON object per line: the runs of load generators, and notes.
results=$work/results

# Starts a new cluster with the policy of policy.js, and sets `pids`: start_yunbase <nodes> [name=value of the policy ...]
start_yunbase() {
  stop_yunbase
  rm -rf "$dev"
  "$yunbase" dev --nodes "$1" --port "$port" --dir "$dev" --detach >"$work/log" 2>&1 || {
    local status=$?
    printf 'error: yunbase did not start: %s\n' "$(tail -n 5 "$work/log")" >&2
    return "$status"
  }
  read -ra pids <<<"$(dev_pids "$dev")"
  use_policy "${@:2}"
}

# Applies policy.js to the environment of YUNBASE_ENV, or else the first, and sets `policy` to its settings: use_policy [name=value ...]
use_policy() { policy=$(node "$benchmarks/policy.js" "$yunbase" "$dev" "$@"); }

# Starts a new cluster with the settings that `yunbase setup` gives a machine of 2 GiB, and notes them for the caption.
# A larger cache is added to the memory budget: start_small_servers <nodes> [database cache in MiB] [shared_workers (true)]
start_small_servers() {
  local -x YUNBASE_TOTAL_MEMORY_MIB=$((1536 + ${2:-0}))
  local caches='default caches' shared=${3:-true}
  if [[ ${2:-} ]]; then
    local -x YUNBASE_BLOCK_CACHE_MIB=$2
    caches="a database cache of $2 MiB"
  fi
  start_yunbase "$1" preset=production "shared_workers=$shared"
  note settings "\"a memory budget of $YUNBASE_TOTAL_MEMORY_MIB MiB, $caches, the \`production\` policy and \`$policy\`\""
}

stop_yunbase() { "$yunbase" dev stop --dir "$dev" >/dev/null 2>&1 || true; }

# Stops the suite's background processes, such as the servers that yunbase is compared with.
stop_jobs() {
  local running
  mapfile -t running < <(jobs -p)
  ((${#running[@]} == 0)) || { kill -KILL "${running[@]}" || true; wait "${running[@]}" || true; } 2>/dev/null
}

clean_up() {
  trap '' INT TERM
  stop_jobs
  stop_yunbase
  [[ ! -s $results ]] || { echo "measurements of the unfinished suite:"; cat "$results"; } >&2
  rm -rf "$work"
}
trap clean_up EXIT
trap 'exit 130' INT TERM

# Builds an example program and prints its path.
build_example() {
  ensure_build_tools
  build --package yunbase --example "$1" >&2 && echo "$CARGO_TARGET_DIR/release/examples/$1"
}

# Repeats a command until a starting server accepts it.
retry() {
  local began=$SECONDS
  until "$@" 2>"$work/retry.log"; do
    ((SECONDS - began < 30)) || { cat "$work"/*.log >&2; fail "$* did not succeed within 30 s"; }
    sleep 0.2
  done
}

# Prints the Node.js program that workers run on. Call `ensure_functions_runtime` first.
worker_node() { echo "${YUNBASE_FUNCTIONS_NODE:-$(compgen -G "$YUNBASE_FUNCTIONS_RUNTIME/node_modules/node-linux-*/bin/node" || echo node)}"; }

bench() { "$yunbase" bench "$@" --target "$dev" -o jsonl; }

# Prints a JavaScript expression of `it`, the JSON value on standard input.
json() { node -p "const it = JSON.parse(fs.readFileSync(0)); $1"; }

seconds_since() { awk -v from="$1" -v to="$EPOCHREALTIME" 'BEGIN {print to - from}'; }

# Records the run on standard input under a name.
record() { sed "s/^{/{\"name\":\"$1\",/" >>"$results"; }

# note <name> <JSON value>
note() { record "$1" <<<"{\"value\":${2:?no value for $1}}"; }

# Writes three files at once, as three nodes do, and prints the mean seconds of one: time_writes <operand of dd ...>
time_writes() {
  local k writers=()
  for k in 1 2 3; do
    LC_ALL=C dd "$@" of="$work/plain$k" 2>"$work/plain$k.out" &
    writers+=($!)
  done
  wait "${writers[@]}"
  sed -nE 's/.* copied, ([0-9.e-]+) s.*/\1/p' "$work"/plain?.out | awk '{sum += $1} END {print sum / NR}'
  rm "$work"/plain?
}

# Saves the result and prints the suite's tables. Then fails if load/generator.js got a wrong response.
finish() {
  local failed
  failed=$(grep '"first_failure"' "$results" || true)
  note seconds "$(node -p "$seconds")"
  node "$benchmarks/report/main.js" save "${BENCH_OUT:-$work}" "$(basename "$0" .sh)" "$yunbase" <"$results"
  rm "$results"
  printf 'load average at the end: %s\n' "$(cut -d' ' -f1-3 /proc/loadavg)"
  [[ ! $failed ]] || fail "these runs had failed requests: $failed"
}
