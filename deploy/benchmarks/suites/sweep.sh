# Work that nobody has tuned: queries of public projects and bulk work beside MongoDB, costs that grow with size, and an idle node.
# docs/internals/benchmark-methods.md gives the method.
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

files=$work/files
mkdir "$files"
if [[ $parts == *shop* ]]; then
  # shellcheck source=deploy/benchmarks/replica-set.sh
  source "$benchmarks/replica-set.sh"
  for orders in ${BENCH_ORDERS:-100000 1000000}; do
    say "$orders orders"
    start_mongodb "$files" $((port + 9)) "$mongodb_cache_gib" 1
    measure 1 shop --orders "$orders" --uri "$mongodb_uri" --tools "$mongo" --mongod-pid "${members[0]}"
    stop_mongodb
    rm -rf "${files:?}"/*
  done
  note mongodb_cache_gib "$mongodb_cache_gib"
fi
[[ $parts != *growth* ]] || measure 1 growth
[[ $parts != *idle* ]] || for nodes in 1 3; do measure "$nodes" idle; done
note settings "\"a memory budget of $YUNBASE_TOTAL_MEMORY_MIB MiB, default caches, the \`open\` policy and \`$policy\`\""
finish
