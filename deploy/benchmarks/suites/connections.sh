# The cost of the policy setting `hold_connections`, on one node with the newest `compatibility`.
# * Signed-in users call one function at a time, at --rate calls a second (100), without retries. The setting is switched between the
#   measurements in the order on, off, off, on, so that a steady drift affects both sides alike.
# * The CPU time is that of the workers, without the node's, so a development build gives a usable figure. Its latencies are too high.
#   The kernel counts it in steps of 10 ms, and a worker that starts during a round shows as an outlier among the ratios.
# * With the setting, a call that keeps an undeclared connection holds its instance until the time limit of 3 s. That row has a tenth of
#   the rate, and half the rounds of three times the length. Its failed calls are a result; those of other rows fail the suite.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

ensure_functions_runtime
NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH
host=127.0.0.2
YUNBASE_FUNCTIONS_ALLOWED_NETWORKS=$host/32 start_small_servers 1
node "$benchmarks/load/connections.js" --dev "$dev" --yunbase "$yunbase" --work "$work" --host "$host" --rate "${BENCH_RATE:-100}" \
  --seconds "$seconds" --warmup-seconds "${BENCH_WARMUP_SECONDS:-8}" --rounds "${BENCH_ROUNDS:-4}" >>"$results"
finish
