# Work that nobody has tuned: queries of public projects and bulk work beside MongoDB, costs that grow with size, and an idle node.
#
#   deploy/benchmark sweep                                         # 100,000 and 1,000,000 orders
#   deploy/benchmark sweep --orders 100000 --only bakery-4,large   # some rows; --help lists them
#
# One node with the `open` policy runs beside a MongoDB replica set of one, with a cache of 0.5 GiB and journaled writes. One client
# sends requests to them in turn, with an administrator's key. The shop has a user for every 50 orders, 5,000 goods and 200 stores.
#
# The 64 queries and updates have the shapes of eleven public `wx.cloud` projects, which `deploy/benchmarks/sweep/shapes.js` names. A
# script listed each project's database calls, ordered them by a hash of their text, and took the first six whose methods and numbers of
# fields were new. It skipped inserts, and calls whose filter is a variable. A model rewrote them for the shop; a collection that grows
# with use became `orders`. The profiled build does not train on them.
#
# * Both databases have the same declared indexes. Automatic indexes are off, so a query that lacks an index scans in every run, on both
#   sides.
# * A query runs up to 26 times with different values, and a slow one at least twice. Its time is the median of the runs after the
#   first, and includes the client. First runs have a mean of their own.
# * Every answer is compared, and so are the documents after one run of each write. An order or a choice that the query leaves open may
#   differ. A wrong or failed answer is counted instead of timed, and fails the suite. `sweep.json` has our plan for each query that
#   takes over twice MongoDB's time.
#
# These rows are not part of the mean:
#
# * `plans`, `busy`: Queries that the planner was tuned for, and one run of a report beside two busy loops. That one runs only at the
#   first size, because MongoDB takes minutes for 1,000,000 orders; `--only busy --orders 1000000` measures it there.
# * `large`: Small changes of a large document. `comments` and `increments` each run once, on new folders without the shop.
# * `trigger`, `backup`: Each change causes one insert. MongoDB has a change stream with eight handlers in the client, and `mongodump`.
# * `import`, `update`, `delete`, `index`: Meanwhile, a customer adds a document to another collection, with pauses of 10 ms. The figure
#   is the median.
# * `files`, `watches`, `sign-in`, `deploys`: One operation among few and among many, on yunbase alone. Sign-ins use the development
#   sign-in.
# * `unchanged`: `deploy` and `storage sync` without a change, beside a `find` that reads each file's size and time.
# * `idle`: The CPU time of `yunbase dev` nodes and their workers for 8 s, from 2 s after one call of a function.
#
# Bytes are the server's `write_bytes` until yunbase is idle and MongoDB has written a checkpoint. They omit what yunbase still holds in
# its write buffers, which flatters it in a small shop.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

NODE_PATH=$(npm_packages "$benchmarks/query-benchmark")/node_modules
export NODE_PATH YUNBASE_BACKUP_PASSWORD=benchmark YUNBASE_TOTAL_MEMORY_MIB=1536
sweep=(node "$benchmarks/sweep/main.js" --only "${BENCH_ONLY:-}")
parts=$("${sweep[@]}" parts)
ensure_functions_runtime

# measure <nodes> <part> [option ...]: runs the part on a new cluster. Both databases must have the same indexes.
measure() {
  start_yunbase "$1" auto_indexes=false
  XDG_CACHE_HOME=$files/cache "${sweep[@]}" --dev "$dev" --work "$files" "${@:2}" >>"$results"
}

# Does the same beside a new MongoDB: measure_both <part> [option ...]
measure_both() {
  start_mongodb "$files" $((port + 9)) "$mongodb_cache_gib" 1
  measure 1 "$@" --uri "$mongodb_uri" --tools "$mongo" --mongod-pid "${members[0]}"
  stop_mongodb
  rm -rf "${files:?}"/*
}

files=$work/files
mkdir "$files"
if [[ $parts =~ shop|comments|increments ]]; then
  # shellcheck source=deploy/benchmarks/replica-set.sh
  source "$benchmarks/replica-set.sh"
  omitted=''
  for orders in ${BENCH_ORDERS:-100000 1000000}; do
    [[ $("${sweep[@]}" --omit "$omitted" parts) == *shop* ]] || break
    say "$orders orders"
    measure_both shop --orders "$orders" --omit "$omitted"
    omitted=busy
  done
  for part in comments increments; do
    [[ $parts != *$part* ]] || measure_both "$part"
  done
  note mongodb_cache_gib "$mongodb_cache_gib"
fi
[[ $parts != *growth* ]] || measure 1 growth
[[ $parts != *idle* ]] || for nodes in 1 3; do measure "$nodes" idle; done
note settings "\"a memory budget of $YUNBASE_TOTAL_MEMORY_MIB MiB, default caches, the \`open\` policy and \`$policy\`\""
finish
