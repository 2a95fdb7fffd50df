# Imports the same rows as JSON lines and as CSV in four encodings into three nodes, then a tenth of them. Prints a markdown
# table. Builds what it needs, unless YUNBASE_BIN names a binary.
# Set TMPDIR=/dev/shm to take the disk out of the comparison.
# shellcheck shell=bash source=deploy/benchmarks/suite.sh
source "$(dirname "$0")/../suite.sh"

ensure_packages time /usr/bin/time
port=${YUNBASE_BENCH_PORT:-23400}
rows=1000000
export YUNBASE_TARGET=$dev

# Rows of about 300 bytes as JSON. Their Chinese text has the same characters in GB 18030 and Big5.
# shellcheck disable=SC2016 # The templates are JavaScript.
node -e '
  const [work, rows] = [process.argv[1], Number(process.argv[2])];
  const [json, csv] = ["all.jsonl", "all.csv"].map((name) => fs.openSync(`${work}/${name}`, "w"));
  const cities = ["北京市", "上海市", "天津市", "杭州市", "成都市"];
  fs.writeFileSync(csv, "_id,n,city,score,active,at,text\n");
  for (let first = 0; first < rows; first += 1000) {
    const batch = Array.from({ length: 1000 }, (_, at) => first + at).map((n) => ({
      _id: crypto.getRandomValues(Buffer.alloc(16)).toString("hex"), n, city: cities[n % 5], score: (n % 9973) + 0.25, active: n % 2 === 0,
      at: `2024-06-${10 + (n % 19)}T08:00:00Z`, text: `我的朋友今天下午在公司工作，晚上回家看孩子。${n} `.repeat(2).trim(),
    }));
    fs.writeFileSync(json, batch.map((row) => `${JSON.stringify({ ...row, at: { $date: row.at } })}\n`).join(""));
    fs.writeFileSync(csv, batch.map((row) => `${Object.values(row).join(",")}\n`).join(""));
  }' "$work" "$rows"
head -n $((rows / 10)) "$work/all.jsonl" >"$work/tenth.jsonl"
head -n $((rows / 10 + 1)) "$work/all.csv" >"$work/tenth.csv"

# row <name> <rows> <file> <option of db import ...>: imports into a new cluster.
row() {
  local seconds user system kib
  start_yunbase 3
  sync
  /usr/bin/time --format '%e %U %S %M' --output "$work/time" "$yunbase" db import rows "${@:3}" >"$work/log" 2>&1 ||
    fail "importing $1 failed: $(tail -n 5 "$work/log")"
  read -r seconds user system kib <"$work/time"
  node -p "'| $1 | $2 | $seconds | ' + [Math.round($2 / $seconds), (($user + $system) * 1e6 / $2).toFixed(1), $kib >> 10].join(' | ') + ' |'"
  stop_yunbase
}

inferred=(--infer-types --infer-dates)
printf '| File | Rows | Seconds | Rows/s | CPU of the command, µs/row | Its peak memory, MiB |\n|---|--:|--:|--:|--:|--:|\n'
row "JSON lines" "$rows" "$work/all.jsonl"
for encoding in UTF-8 UTF-16 GB18030 Big5; do
  iconv --from-code UTF-8 --to-code "$encoding" "$work/all.csv" >"$work/encoded.csv"
  row "CSV, $encoding" "$rows" "$work/encoded.csv" "${inferred[@]}"
done
row "JSON lines" $((rows / 10)) "$work/tenth.jsonl"
row "CSV, UTF-8" $((rows / 10)) "$work/tenth.csv" "${inferred[@]}"
