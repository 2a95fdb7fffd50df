# What phones and the owner see while one of three nodes has a fault, or all of them.
#
#   deploy/benchmark faults --publish                    # about 20 minutes; needs root
#   deploy/benchmark faults --only power-leader,pause    # some rows; --help lists them
#   deploy/benchmark faults --only saturated             # five minutes of busy cores; runs only when named
#   YUNBASE_BIN=old/yunbase deploy/benchmark faults --out old/results --client old/wx-cloud.js --proxies old/proxy   # another release
#
# Three nodes run in network namespaces, and phones use all three entries at once. Of ten calls, two place an order with a plain `add`,
# two place one through a `repeatable` function, three read, one uploads, one opens a watch, and one signs a new phone in. Each entry
# begins with 12 phones, of which six watch its orders.
#
# Each fault hits the leader of the app's group, and then a follower. Calls arrive at a fixed rate from before the fault until the
# cluster is healthy again. A fault lasts longer than stated while the owner's commands run, and up to 40 s if its alert has not
# arrived. A node loses Node.js or its runtime through a restart, and that fault counts from when the node has its role again.
#
# A call's wait excludes the 0.4 s for which the function sleeps. So that each fault meets calls between their writes, nine orders of
# each kind sleep for 1 s, from half a second before it. In a planned restart, nine more sleep for 12 s. A watch waits from the
# acknowledgement of an order.
#
# The setup differs from real servers in these ways:
#
# * The disks are in memory, and a power loss drops the host's packets and kills its node. The chaos tests cover unsynced writes.
# * A preloaded library holds a node's disk calls or shifts its clock. Function workers keep the true time.
# * There is no TLS between phones and entries, and `alert_delay_s` is 3 instead of 30.
# * The repair ends every wait. To see longer ones, raise `--seconds`.
#
# The command fails if an order is lost or the cluster does not recover.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

unshare --net --mount --pid --fork true || fail "faults cannot create its namespaces; run it as root"
unpack_packages nginx nginx caddy caddy
ensure_packages iproute2 ip nftables nft gcc cc
ensure_functions_runtime
YUNBASE_MINI_PROGRAM_DIR=$(npm_packages "$root/node/tests/clients/mini-program")
export YUNBASE_MINI_PROGRAM_DIR

rows=${BENCH_OUT:-$work}/faults status=0
"$benchmarks/faults/run" --work "$work" --out "$rows" --only "${BENCH_ONLY:-}" --seconds "${BENCH_SECONDS:-}" --rate "${BENCH_RATE:-}" \
  --client "${BENCH_CLIENT:-}" --proxies "${BENCH_PROXIES:-}" &
wait $! || status=$?
# The table includes the rows that other runs have saved.
if compgen -G "$rows/*/result.json" >/dev/null; then
  cat "$rows"/*/result.json >"$results"
  finish
fi
exit "$status"
