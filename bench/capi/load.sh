#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Appends and reads a million rows from C++, with libnervix and with libpqxx, and prints the seconds of CPU time in the
# client and in the server. It needs libpqxx-dev and PostgreSQL's programs on PATH.
#
#   bench/capi/load.sh BIN
set -euo pipefail
bin=$(cd "$1" && pwd)
source=$(cd "$(dirname "$0")" && pwd)/load.cpp
work=$(mktemp -d)
cd "$work"
node=''

# PostgreSQL does not run as root.
as_owner=()
if [ "$(id -u)" = 0 ]; then
  chown nobody .
  as_owner=(setpriv --reuid=nobody --regid=nogroup --clear-groups)
fi

stop() {
  [ -z "$node" ] || kill "$node"
  [ ! -f pg/postmaster.pid ] || "${as_owner[@]}" pg_ctl -s -D pg -m immediate stop
  wait
  rm -rf "$work"
}
trap stop EXIT

# cpu_ticks PID prints the CPU time of a process and of its children, including those that have ended.
cpu_ticks() {
  awk -v server="$1" '$1 == server || $4 == server { sum += $14 + $15 + $16 + $17 } END { print sum }' \
    <(cat /proc/[0-9]*/stat 2>/dev/null)
}

# await_idle PID waits until a server has finished its work in the background.
await_idle() {
  local before=-1000
  until (($(cpu_ticks "$1") - before < 8)); do
    before=$(cpu_ticks "$1")
    sleep 3
  done
}

# measure PROGRAM PID runs both phases.
measure() {
  local phase before client TIMEFORMAT='%U %S %R'
  for phase in append read; do
    before=$(cpu_ticks "$2")
    client=$({ time "./$1" "$phase"; } 2>&1)
    await_idle "$2"
    echo "$1 $phase $client $(($(cpu_ticks "$2") - before)) $(getconf CLK_TCK)" |
      awk '{ printf "%-10s %-7s client %5.2f  server %5.2f  elapsed %5.2f\n", $1, $2, $3 + $4, $6 / $7, $5 }'
  done
}

c++ -std=c++23 -O2 -o libnervix "$source" -I"$bin/capi/include" -L"$bin/capi/lib" -lnervix -Wl,-rpath,"$bin/capi/lib"
c++ -std=c++23 -O2 -o libpqxx "$source" -DWITH_PQXX -lpqxx -lpq

export NERVIX_CONTEXT=$work/data/context.json
"$bin/nervixd" serve --data data --session-listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 --http-listen 127.0.0.1:0 \
  --console-listen off --postgres-listen off >ready 2>log &
node=$!
until grep -qs ready ready; do
  kill -0 "$node"
  sleep 0.1
done
"$bin/nervix" -c 'CREATE DATABASE bench' >/dev/null
measure libnervix "$node"

export PGHOST=$work PGUSER=bench PGDATABASE=postgres
"${as_owner[@]}" initdb -D pg -U bench --no-sync --auth=trust >/dev/null
"${as_owner[@]}" pg_ctl -s -w -D pg -l pg.log -o "-k $work -c listen_addresses=" start
measure libpqxx "$(head -1 pg/postmaster.pid)"
