#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs the named programs of this directory (default: all) and prints the output. Writes below tour-out/ only.
# Usage, after `make build`: examples/tour/run.sh [short] [first] [ingestor] [junction] [reingestor] [emitter]
set -eu
cd "$(dirname "$0")/../.."
[ -x bin/nervixd ] || { echo "bin/nervixd is missing: run make build first" >&2; exit 2; }
[ $# -gt 0 ] || set -- short first ingestor junction reingestor emitter
for name in "$@"; do
  program=examples/tour/$name.nspl
  [ -f "$program" ] || { echo "there is no $program" >&2; exit 2; }
  root=$PWD/tour-out/$name
  rm -rf "$root"
  mkdir -p "$root"
  cp examples/tour/orders.ndjson "$root/"
  echo "== $program"
  bin/nervixd run "$program" --file-root "$root" 2>"$root/nervixd.log" || {
    cat "$root/nervixd.log" >&2
    exit 1
  }
  for file in "$root"/out/*; do
    echo "-- out/${file##*/}"
    cat "$file"
  done
done
