# Compares backup and restore with mongodump and mongorestore, and measures what a continuous backup costs. Prints markdown
# tables. Builds what it needs, and installs MongoDB from conda-forge with micromamba.
# Both systems have three nodes, and orders of about 450 bytes with one index. A backup is compressed, encrypted and synced; the
# output of plain mongodump is neither compressed nor encrypted. A saturated disk hides the cost of the continuous backup in noise.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"
# shellcheck source=deploy/benchmarks/replica-set.sh
source "$root/deploy/benchmarks/replica-set.sh"

ensure_packages time /usr/bin/time
port=${YUNBASE_BENCH_PORT:-23200}
export YUNBASE_TARGET=$dev YUNBASE_BACKUP_PASSWORD=benchmark
quietly() { "$@" >"$work/log" 2>&1 || fail "\`$*\` failed: $(tail -n 5 "$work/log")"; }

# row <name> <folder whose size is shown> <command ...>
row() {
  local seconds kib
  sync
  quietly /usr/bin/time --format '%e %M' --output "$work/time" "${@:3}"
  read -r seconds kib <"$work/time"
  printf '| %s | %s | %d | %d |\n' "$1" "$seconds" $((kib / 1024)) "$(du --summarize --block-size 1M "$2" | cut -f1)"
}

# Orders of about 450 bytes.
# shellcheck disable=SC2016 # The templates are JavaScript.
node -e '
  const hex = (bytes) => crypto.getRandomValues(Buffer.alloc(bytes)).toString("hex");
  for (let first = 0; first < 1e6; first += 1000) {
    const orders = Array.from({ length: 1000 }, (_, at) => first + at).map((n) => JSON.stringify({
      _id: hex(16), user: `user-${(n * 7919) % 50000}`, status: ["paid", "sent", "done"][n % 3], total: n % 9973, payment: hex(20),
      address: { city: `city ${n % 300}`, street: `${n % 977} Long Street, Building ${n % 31}`, phone: `138${hex(4)}` },
      items: [1, 2, 3].map((k) => ({ sku: `sku-${(n * k) % 20011}`, name: `product ${(n * k) % 20011}`, count: k, price: (n * k) % 499 })),
    }));
    fs.writeFileSync(1, `${orders.join("\n")}\n`);
  }' >"$work/all.jsonl"
head -n 100000 "$work/all.jsonl" >"$work/tenth.jsonl"

printf '| Command | Seconds | Peak memory of the command, MiB | Backup, MiB |\n|---|--:|--:|--:|\n'
start_yunbase 3
for part in tenth all; do
  quietly "$yunbase" env create "$part"
  YUNBASE_ENV=$part use_policy
  quietly "$yunbase" db import orders "$work/$part.jsonl" --env "$part"
  quietly "$yunbase" db index create orders user --wait --env "$part" --timeout 600
  count=$(wc -l <"$work/$part.jsonl")
  repository=(--repo "$work/$part" --env "$part")
  row "backup create, $count documents" "$work/$part" "$yunbase" backup create "${repository[@]}"
  row "backup restore, $count documents" "$work/$part" "$yunbase" backup restore "${repository[@]}" --as "$part-copy" --yes
done
row "backup create again" "$work/all" "$yunbase" backup create "${repository[@]}"
stop_yunbase
rm -rf "$dev"

start_mongodb "$work" $((port + 1)) 2
quietly "$mongo/python" -c 'import sys, pymongo; pymongo.MongoClient(sys.argv[1]).shop.orders.create_index("user")' "$mongodb_uri"
uri=(--uri "$mongodb_uri")
quietly "$mongo/mongoimport" "${uri[@]}" --db shop --collection orders --numInsertionWorkers 4 "$work/all.jsonl"
row mongodump "$work/dump" "$mongo/mongodump" "${uri[@]}" --db shop --out "$work/dump"
row "mongodump --gzip" "$work/gzip" "$mongo/mongodump" "${uri[@]}" --db shop --gzip --out "$work/gzip"
row mongorestore "$work/dump" "$mongo/mongorestore" "${uri[@]}" --nsFrom 'shop.*' --nsTo 'copy.*' "$work/dump"
stop_mongodb

inserts() { "$yunbase" bench insert --clients 64 --value-bytes 450 --seconds "$1" -o json | json 'Math.round(it.ops_per_s)'; }
schedule() {
  quietly "$yunbase" backup schedule set --repo "$1"
  until "$yunbase" backup verify --repo "$1" >/dev/null 2>&1; do sleep 1; done
}
printf '\n| Inserts/s without a schedule | With continuous backup | Ratio |\n|--:|--:|--:|\n'
start_yunbase 3
for round in 1 2 3; do
  without=$(inserts 8)
  schedule "$work/continuous$round"
  with=$(inserts 8)
  quietly "$yunbase" backup schedule remove
  printf '| %d | %d | %s |\n' "$without" "$with" "$(node -p "($with / $without).toFixed(2)")"
done

# In a run of its own, because each sample derives the repository's key.
schedule "$work/trailing"
inserts 25 >/dev/null &
load=$!
while kill -0 "$load" 2>/dev/null; do
  "$yunbase" backup list --repo "$work/trailing" -o json | json '(Date.now() - new Date(it.at(-1).until)) / 1000'
  sleep 1
done | sort --numeric-sort | tail -n 1 | xargs printf '\nGreatest age of the last restorable moment under that load: %.1f s\n'
