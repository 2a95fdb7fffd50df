# A shop without declared indexes while it grows and after an import; and with them under overload, in a sale and during a drill.
#
#   export YUNBASE_BENCH_DATA=~/bench-data                     # keeps the imported data for later runs
#   deploy/benchmark grown-shop --publish                      # about 50 minutes; needs root
#   deploy/benchmark grown-shop --only overload --rate 800     # one row, without the search for the highest rate
#
# Of 26 calls, 10 find the user by an ordinary `openid` field, 10 list her newest orders, 4 update an order by its number, 1 counts the
# open orders, and 1 joins ten of them to their users. There is a user for every ten orders, and at most 1,000 orders are open.
# Functions time out after 5 s.
#
# * `growth`: No index is declared. A loader adds the orders, of which one in 20 is open until the loader closes it. Latency is then
#   measured for 50 s, and again after four declared indexes have replaced the automatic ones. Defaults: 2,000,000 orders, 1,800 s, 100
#   calls/s.
# * `imported`: The steps that an import advises are followed, and calls are measured for 50 s. Calls then start on a copy without those
#   steps, and end once 20 s have passed without a failed or late call or an index build. Defaults: 2,000,000 orders, at most 300 s, 100
#   calls/s.
# * `overload`: Steps of 4 s find the highest rate with no failure, a p99 of at most 500 ms, and answers at 95% of that rate. One second
#   of that rate is sent at once, without retries. Then 1, 1.5 and 3 times that rate are offered, the last also as by the client of
#   0.6.0, which remembers no refusal. At 3 times, four payment notices arrive each second. Its parts also run alone: `highest` (with
#   the burst), `excess` and `purchases`. Defaults: 200,000 orders, 20 s, the highest rate.
# * `purchases`: Each is four calls in turn (user, list, update, list), and ends at its first failure. Their calls amount to 0.7, 1, 1.5
#   and 3 times the highest rate. The lower loads run half as long. Defaults: 200,000 orders, 20 s, the highest rate.
# * `sale`: Each phone opens a TLS connection from its own address, signs in for the first time, and makes a purchase. Sign-ins are not
#   retried, and the certificate is not checked. Defaults: 200,000 orders, 5 s, 200 phones/s.
# * `drill`: Three nodes serve calls before and during `yunbase backup drill`. If it ends in time, 20 s after it are measured too.
#   Defaults: 20,000 orders, at most 90 s, 100 calls/s.
#
# * The last four rows have the declared indexes. Below 60,000 orders, there are fewer callers.
# * Calls are retried as in `busy-day`. Except in `sale`, users share up to 8,000 keep-alive connections, as behind a proxy. They do not
#   ask for compression.
# * A purchase is timely if all its answers are. Rates count what ends in the second half of a load, when the queues have filled. Under
#   overload, what has not ended 3 s after the load counts as `unanswered`.
# * A notice is refused unless it is acknowledged within 5 s, and delivered once its callback has stored the right amount.
# * CPU shares are of all cores. The nodes' share includes their workers, and the generator's includes the loader and the stand-ins for
#   WeChat. The command of the drill counts as other work.
#
# The command fails on a wrong answer, or if an acknowledged notice is not delivered within 30 s after the load.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

IFS=, read -ra rows <<<"${BENCH_ONLY:-growth,imported,overload,sale,drill}"
for row in "${rows[@]}"; do
  [[ $row =~ ^(growth|imported|overload|highest|excess|purchases|sale|drill)$ ]] || fail "grown-shop has no row '$row'; --help lists the rows"
done
[[ ${BENCH_ORDERS:-} != *' '* ]] || fail "grown-shop takes one --orders, not '$BENCH_ORDERS'"
isolated=(unshare --net --pid --fork --mount-proc --kill-child)
"${isolated[@]}" true || fail "grown-shop cannot create its network and PID namespaces; run it as root"

# The budget that a node chooses on a machine of 2 GiB.
export YUNBASE_TOTAL_MEMORY_MIB=1536 YUNBASE_BACKUP_REPO=$work/row/repository YUNBASE_BACKUP_PASSWORD=benchmark
ensure_packages iproute2 ip
ensure_packages openssl openssl
ensure_functions_runtime
NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH
# A kept cluster is used again only for the same data and ports.
data=$({ echo "$port"; cat "$benchmarks/grown-shop/data.js" "$benchmarks/load/shop.js"; } | sha256sum | cut -c1-8)
saved=${BENCH_OUT:-$work}/grown-shop

status=0
for row in "${rows[@]}"; do
  say "row $row"
  mkdir -p "$work/row" "$saved/$row"
  # The nodes end with the namespace. The shell stays as process 1, to reap stopped nodes.
  npm_config_offline=true "${isolated[@]}" bash -c 'ip link set lo up && "$@"; exit $?' bash \
    node --max-semi-space-size=64 "$benchmarks/grown-shop/main.js" --row "$row" --yunbase "$yunbase" --port "$port" \
    --work "$work/row" --dev "$work/row/cluster" --out "$saved/$row" --kept "${YUNBASE_BENCH_DATA:-$work}/grown-shop-$data" \
    --orders "${BENCH_ORDERS:-}" --seconds "${BENCH_SECONDS:-}" --rate "${BENCH_RATE:-}" --prepare "${BENCH_PREPARE:-}" &
  wait $! || status=1
  rm -rf "$work/row"
done

if compgen -G "$saved/*/result.jsonl" >/dev/null; then
  cat "$saved"/*/result.jsonl >"$results"
  finish
fi
exit "$status"
