#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Compares the public Go packages with their API at the last release, recorded in this directory.
# With --write, records the current API instead; do that only when releasing.
set -euo pipefail
cd "$(dirname "$0")/../.."
apidiff=$("${GO:-go}" tool -modfile=tools/go.mod -n apidiff)

status=0
for package in client plugins/sdk plugins/descriptor; do
  released=tools/api/${package##*/}.export
  if [[ ${1:-} == --write ]]; then
    "$apidiff" -w "$released" "./$package"
    # Blank out local directories. The format stores string lengths, so they must not change.
    for dir in "$PWD" $("${GO:-go}" env GOMODCACHE GOROOT); do
      DIR=$dir perl -pi -e 's/\Q$ENV{DIR}/"_" x length $&/ge' "$released"
    done
    continue
  fi
  # apidiff exits 0 whatever it finds.
  changes=$("$apidiff" -incompatible "$released" "./$package")
  if [[ -n $changes ]]; then
    printf '%s has incompatible changes:\n%s\n' "$package" "$changes" >&2
    status=1
  fi
done
exit $status
