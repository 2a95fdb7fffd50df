# A shop on three nodes for hours, with backups, deploys and outages. Its books must balance, and its use of resources must not drift.
#
#   deploy/benchmark endurance --seconds 900 --orders 200000   # a rehearsal
#   export YUNBASE_BENCH_DATA=~/bench-data                     # keeps the loaded cluster (4 GB) for later runs
#   deploy/benchmark endurance --prepare                       # only loads it: allow 40 minutes on two cores
#   deploy/benchmark endurance                                 # two hours; --rate and --functions set the load
#
# Three nodes with the app of `busy-day` hold the data of `years` and 200,000 users. The orders have no declared index, and the load
# begins once their automatic index is ready. (A release without automatic indexes gets declared ones.) At a fixed rate, users also sign
# in, order, pay through a stand-in for WeChat Pay, upload and watch. A timer cancels unpaid orders. Backups, drills, deploys, kills and
# partitions recur. One node runs through the last three quarters without a kill, so that its leaks add up. The suite needs root for its
# network namespace, and saves a report, a plot and the logs in `endurance` under `--out`.
#
# * Balance passes if stock, orders, payments and uploads agree with the stand-in and with the answers that clients got, in the cluster and
#   in a restore into a new one.
# * Service passes if no answer is wrong, at most 2% of the calls fail (0.1% outside outages), watches end up current, the timer keeps
#   running, and expired data is removed. No node exits by itself, no drill finds a problem, and only outages interrupt deploys and
#   drills.
# * Drift passes if median memory, median descriptors and CPU time per call are at most 20% higher in the last quarter than in the
#   second. A node's lowest disk use grows by at most 1.2 times the growth of live data, plus 64 MiB, and likewise its chunks with live
#   files. Its Raft log only has to return below 512 MiB. A run of under an hour reports drift without failing.
#
# A drill yields to calls and prevents pruning, so the suite stops one that takes over 14 minutes. If none has finished, a complete one
# must pass after the load.
#
# Deleted files, unreferenced chunks, backups and a TTL index get short retention times. `YUNBASE_TEST_RETENTION_S` limits those of the
# change log, function logs, traces, outcomes of calls, payment records, thumbnails and packages to an eighth of the run. Sessions,
# visits and the audit log keep theirs, and count as live data.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

seconds=${BENCH_SECONDS:-7200} orders=${BENCH_ORDERS:-2000000} functions=${BENCH_FUNCTIONS:-30}
[[ $seconds != *.* && $seconds -ge 60 ]] || fail "endurance needs a whole number of at least 60 for --seconds, not '$seconds'"
[[ $orders != *' '* ]] || fail "endurance takes one --orders, not '$orders'"
isolated=(unshare --net --pid --fork --mount-proc --kill-child)
"${isolated[@]}" true || fail "endurance cannot create its network and PID namespaces; run it as root"

# The budget that a node chooses on a machine of 2 GiB.
export YUNBASE_TOTAL_MEMORY_MIB=1536 YUNBASE_BACKUP_REPO=$work/repository YUNBASE_BACKUP_PASSWORD=benchmark
export YUNBASE_FILE_RETENTION_S=30 YUNBASE_CHUNK_GRACE_S=90 YUNBASE_CHUNK_PIN_LEASE_S=60 YUNBASE_CHUNK_COLLECT_INTERVAL_S=60
export YUNBASE_CHUNK_AUDIT_INTERVAL_S=60 YUNBASE_REPLICA_CHECK_INTERVAL_S=$((seconds / 4))
# For what has no setting. It must outlast an order, and end within the first quarter.
export YUNBASE_TEST_RETENTION_S=$((seconds > 1440 ? seconds / 8 : 180))
ensure_packages iproute2 ip
ensure_functions_runtime
NODE_PATH=$(npm_packages "$root/deploy/benchmarks/query-benchmark")/node_modules
YUNBASE_MINI_PROGRAM_DIR=$(npm_packages "$root/node/tests/clients/mini-program")
export NODE_PATH YUNBASE_MINI_PROGRAM_DIR
# A deploy chooses the versions of packages for the workers' Node.js, so npm must fill its cache on that one.
PATH=$(dirname "$(command -v "$(worker_node)")"):$PATH node "$benchmarks/endurance/project.js" "$work/functions" "$functions"

# The nodes end with the namespace. Their folder is not $dev, because their process ids are not valid outside it.
# The shell stays as process 1, to reap killed nodes.
TMPDIR=$work npm_config_offline=true "${isolated[@]}" bash -c '"$@"; exit $?' bash node "$benchmarks/endurance/main.js" \
  --yunbase "$yunbase" --dev "$work/cluster" --work "$work" --out "${BENCH_ENDURANCE_OUT:-$work/out}" --port "$port" \
  --seconds "$seconds" --rate "${BENCH_RATE:-100}" --orders "$orders" --functions "$functions" \
  --kept "${YUNBASE_BENCH_DATA:+$YUNBASE_BENCH_DATA/endurance-unindexed-$orders-$port}" --prepare "${BENCH_PREPARE:-}" &
wait $!
