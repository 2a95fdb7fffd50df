# Sourced after suite.sh: an etcd cluster of three members on loopback.
# shellcheck shell=bash

# Debian's package is only unpacked, because installing it would start a service.
etcd=$(command -v etcd || echo "${cache:?}/etcd-server/usr/bin/etcd")
if [[ ! -x $etcd ]]; then
  say "fetching Debian's etcd-server into $cache/etcd-server"
  mkdir -p "$cache/etcd-server"
  (cd "$cache/etcd-server" && apt-get download --quiet --quiet etcd-server >&2 && dpkg-deb -x etcd-server_*.deb .) ||
    fail "could not fetch etcd-server; run:  apt-get update, then this again"
fi

# start_etcd <folder> <first port>: sets `etcd_pids` and `etcd_urls`.
start_etcd() {
  local k url peers=()
  etcd_pids=() etcd_urls=
  for k in 1 2 3; do peers[k]=http://127.0.0.1:$(($2 + 10 * k)); done
  for k in 1 2 3; do
    url=http://127.0.0.1:$(($2 + 10 * k + 1))
    "$etcd" --name "n$k" --data-dir "$1/etcd$k" --logger zap --log-level error --quota-backend-bytes 8589934592 \
      --listen-peer-urls "${peers[k]}" --initial-advertise-peer-urls "${peers[k]}" \
      --listen-client-urls "$url" --advertise-client-urls "$url" \
      --initial-cluster "n1=${peers[1]},n2=${peers[2]},n3=${peers[3]}" --initial-cluster-state new >"$1/etcd$k.log" 2>&1 &
    etcd_pids+=($!)
    etcd_urls+=${etcd_urls:+,}$url
  done
}
