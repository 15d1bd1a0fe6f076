#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Prints packages of the main module that have tests, on one line.
#
#   test-packages.sh programs PATTERN...    those whose tests start other programs
#   test-packages.sh libraries PATTERN...   the others
#   test-packages.sh unabridged PATTERN...  those whose tests depend on neither -short nor the tag poison
#   test-packages.sh changed COMMIT         those with a file that differs from the commit, and those
#                                           that import one of them directly
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}
module=$("$go" list -m)

# Prints a line for each package with tests: its path, and the imports of its code and its tests.
imports() {
  local fields='{{.ImportPath}} {{join .Imports " "}} {{join .TestImports " "}} {{join .XTestImports " "}}'
  "$go" list -f "{{if or .TestGoFiles .XTestGoFiles}}$fields {{end}}" "$@"
}

# Prints the package of each changed file: the nearest directory with Go code, outside testdata.
changed_packages() {
  local file dir
  { git diff --name-only --no-renames "$1" -- && git ls-files --others --exclude-standard; } |
    while read -r file; do
      dir=$(dirname "${file/\/testdata\/*//testdata}")
      until [[ $dir == . ]] || compgen -G "$dir/*.go" >/dev/null; do
        dir=$(dirname "$dir")
      done
      echo "$module/$dir"
      # Queries reach the compiler and the operators through nervixd, which no import shows.
      case $dir in
      host/sql* | host/operator/*) echo "$module/test/sql/views" ;;
      esac
    done
}

# Prints the packages that read -short neither themselves nor through a dependency, and that link no code with
# the tag poison.
unabridged() {
  local package dir
  local variable=" (pgregory.net/rapid|[^ ]*/testscript|$module/(test/kit/nodes|host/flow/recycler|wasm/engine)) "
  "$go" list -test -f '{{.ImportPath}} {{join .Deps " "}} ' "$@" |
    awk -v pattern="$variable" '$0 !~ pattern && sub(/\.test$/, "", $1) { print $1 }' |
    while read -r package; do
      dir=${package#"$module"/}
      grep -qF 'testing.Short' "$dir"/*.go || echo "$package"
    done
}

starts_programs="^$module/test/| os/exec | $module/test/kit/nodes "
case ${1:-} in
programs) imports "${@:2}" | awk -v pattern="$starts_programs" '$0 ~ pattern { print $1 }' ;;
libraries) imports "${@:2}" | awk -v pattern="$starts_programs" '$0 !~ pattern { print $1 }' ;;
unabridged) unabridged "${@:2}" ;;
changed)
  changed=$(changed_packages "$2" | sort -u | xargs)
  imports ./... | awk -v changed=" $changed " '
    { for (i = 1; i <= NF; i++) if (index(changed, " " $i " ")) { print $1; next } }'
  ;;
*)
  echo "usage: $0 programs|libraries|unabridged PATTERN... | changed COMMIT" >&2
  exit 2
  ;;
esac | xargs
