# Measures one environment's latency while another floods the cluster, and the memory of idle connections. Prints markdown
# tables. Builds what it needs.
# One client reads and updates documents, alone and then beside each flood. The limit on open files bounds the number of idle
# connections. The HTTP library reserves 16 KiB of buffers for each.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

ensure_functions_runtime
field() { json "Math.round(it.$1)"; }
quiet_p99() { "$yunbase" bench ycsb-a --clients 1 --seconds 4 --records 1000 --target "$dev" -o json | field p99_us; }

# flood <name> <argument of yunbase bench ...>
flood() {
  local name=$1 alone flooded generator
  shift
  alone=$(quiet_p99)
  # The generator stands for other machines, so it gets only the processor time that the nodes and the quiet client leave.
  chrt --idle 0 "$yunbase" bench "$@" --env busy --seconds 9 --records 2000 --target "$dev" -o json >"$work/flood.json" &
  generator=$!
  sleep 3
  flooded=$(quiet_p99)
  wait "$generator"
  printf '| %s | %d | %d | %d | %s |\n' "$name" "$(field ops_per_s <"$work/flood.json")" "$alone" "$flooded" \
    "$(node -p "($flooded / $alone).toFixed(1)")"
}

for nodes in 1 3; do
  start_yunbase "$nodes"
  "$yunbase" env create busy --target "$dev" >/dev/null
  YUNBASE_ENV=busy use_policy
  printf '| Flood, %d node(s) | Its rate, /s | p99 alone, µs | p99 beside it, µs | Ratio |
|---|--:|--:|--:|--:|
' "$nodes"
  flood "1,024 clients insert" insert --clients 1024
  flood "256 clients query" query --clients 256
  flood "64 clients upload 16 KiB" small-files --clients 64
  flood "64 clients call a function" invoke --clients 64
  echo
done
stop_yunbase

YUNBASE_GROUPS=1 YUNBASE_FUNCTIONS_WORKERS_MAX=1 YUNBASE_CONNECTIONS_MAX=30000 start_yunbase 1
node "$benchmarks/idle-connections.js" "$dev/dev.json"
