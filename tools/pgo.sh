#!/usr/bin/env bash
# Records three servers under load, and writes the profile with which the compiler optimizes zkctl to the file $1.
set -euo pipefail
out=$(realpath "$1") work=$(mktemp -d)
export TMPDIR=$work
zkctl() { HOME=$work "$work/zkctl" "$1" -i "$work/hosts.yaml" "${@:2}"; }
trap 'zkctl stop --yes >/dev/null || true; rm -rf "$work"' EXIT

go build -trimpath -tags profile -o "$work/zkctl" ./cmd/zkctl
cat >"$work/hosts.yaml" <<EOF
connection: local
paths: {baseDir: "$work/{name}", binary: "$work/bin/zkctl"}
purge: {enabled: false}
config: {clientPortAddress: 127.0.0.1, admin.enableServer: false, maxClientCnxns: 0}
hosts:
$(for i in 1 2 3; do echo "  - {name: zk$i, address: 127.0.0.1, ports: {client: 2310$i, quorum: 2311$i, election: 2312$i}}"; done)
EOF
zkctl install --yes >/dev/null
zkctl bench --warmup 0s --duration 20s --connections 16 --window 32 set
zkctl bench --warmup 0s --duration 3s --connections 16 --window 32 get mix
zkctl bench --warmup 0s --duration 8s --connections 16 --window 32 create
zkctl bench --warmup 0s --duration 5s --connections 1 set
zkctl bench --warmup 0s --duration 2s mix multi watch session

for file in "$work"/zk?/zkdata/zookeeper_server.pid; do kill -USR2 "$(cat "$file")"; done
for _ in {1..100}; do compgen -G "$work/*.pprof" >/dev/null || break; sleep 0.1; done
go tool pprof -proto -output "$out" "$work"/*.pprof.done
