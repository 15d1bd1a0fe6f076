#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Prints a digest of the names and contents of all source files, whether committed or not.
set -euo pipefail
cd "$(dirname "$0")/.."

if [[ ! -e .git ]]; then
  date +%s%N # a source archive has no list of its files, so it always counts as changed
  exit
fi
# The error about a deleted file is part of the digest.
git ls-files -z --cached --others --exclude-standard | sort -z | { xargs -0 sha1sum 2>&1 || true; } |
  sha1sum | cut -d' ' -f1
