# Sourced by benchmarks, after common.sh: a MongoDB replica set on loopback.
# shellcheck shell=bash

mongo=$(mongodb_programs)
members=()

# start_mongodb <folder> <first port> <cache of a member in GiB> [members (3)]: sets `members` to the process ids, and `mongodb_uri`.
start_mongodb() {
  local member count=${4:-3}
  for ((member = 0; member < count; member++)); do
    mkdir "$1/mongo$member"
    "$mongo/mongod" --replSet set --bind_ip 127.0.0.1 --port $(($2 + member)) --dbpath "$1/mongo$member" --nounixsocket \
      --wiredTigerCacheSizeGB "$3" >/dev/null &
    members+=($!)
  done
  "$mongo/python" -c '
import sys, pymongo
hosts = [f"127.0.0.1:{int(sys.argv[1]) + n}" for n in range(int(sys.argv[2]))]
for host in hosts:
    client = pymongo.MongoClient(host, directConnection=True)
    client.admin.command("ping")
client.admin.command("replSetInitiate", {"_id": "set", "members": [{"_id": n, "host": host} for n, host in enumerate(hosts)]})' "$2" "$count"
  export mongodb_uri="mongodb://127.0.0.1:$2/?replicaSet=set"
}

stop_mongodb() {
  ((${#members[@]} == 0)) || { kill -KILL "${members[@]}" && wait "${members[@]}"; } 2>/dev/null || true
  members=()
}
