# Pulls an environment, and one of a tenth of its size, from the stand-in for the vendor into one node.
# Each pull is repeated with nothing to copy. Documents have about 300 bytes and arrive in random order, and every tenth has the URL
# of a file of 20 KiB. The stand-in answers at once; a real pull also waits for the network and the vendor's exports.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

largest=${BENCH_DOCUMENTS:-1000000}

for ((round = 0; round < ${BENCH_ROUNDS:-1}; round++)); do
  for documents in $((largest / 10)) "$largest"; do
    say "$documents documents"
    start_yunbase 1
    node "$benchmarks/load/pull.js" "$yunbase" "$dev" "$(mktemp -d -p "$work")" "$documents" | record pull
  done
done
finish
