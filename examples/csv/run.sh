#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Builds the CSV connector into a separate directory and runs csv.nspl with it. Writes below csv-out/ only.
# Usage, after `make build`: examples/csv/run.sh
set -eu
cd "$(dirname "$0")/../.."
[ -x bin/nervixd ] || { echo "bin/nervixd is missing: run make build first" >&2; exit 2; }
root=$PWD/csv-out
rm -rf "$root"
mkdir -p "$root/connectors"
go build -o "$root/connectors/nervix-connector-csv" ./examples/csv
"$root/connectors/nervix-connector-csv" --descriptor >"$root/connectors/nervix-connector-csv.json"
cp examples/csv/orders.csv "$root/"
bin/nervixd run examples/csv/csv.nspl --connectors "$root/connectors" --file-root "$root"
for file in "$root"/out/*; do
  echo "-- out/${file##*/}"
  cat "$file"
done
