# Checks the speed targets that the tests leave out, because a busy machine misses them: the console's load time and
# frame times, and the latency of a client while others send hostile queries. Run it on an idle machine.
# The console must load within a second on a throttled CPU, and its tables must scroll without long frames. Two clients that send
# the queries of node/tests/cluster/hostile.test.js may raise the p99 of a third at most threefold.
# The policy settings `shared_workers` and `auto_indexes` are off.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

cd "$root" || exit
ensure_chromium
ensure_functions_runtime
packages=$(npm_packages "$PWD/node/tests/clients/js")
export YUNBASE_BENCH=1 YUNBASE_CHROMIUM=${chromium:?} YUNBASE_REQUEST_TIMEOUT_MS=4000 TENCENTCLOUD=true

node/console/run test
# These tests expect the policy that deploy/test gives them.
start_yunbase 3 shared_workers=false auto_indexes=false trace_payloads=true
export YUNBASE_DEV_JSON=$dev/dev.json
node/console/run test
YUNBASE_NPM_DIR=$packages node --test node/tests/cluster/hostile.test.js
