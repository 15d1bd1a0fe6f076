#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copies the licences of Nervix and of the modules in its programs to DIR.
# Usage, at the top of the checkout: packaging/copy-licenses.sh DIR
set -eu
cp LICENSE NOTICE "$1/"
format='{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}'
modules=$(
  "${GO:-go}" list -deps -f "$format" ./cmd/... ./connectors/... &&
    "${GO:-go}" list -C cmd/nervix-connectors-lake -deps -f "$format" . &&
    "${GO:-go}" list -C connectors/mongodb -deps -f "$format" .
)
echo "$modules" | grep -v '^github.com/nervix-go/nervix[ /]' | sort -u | while read -r module directory; do
  mkdir -p "$1/licenses/$module"
  find "$directory" -maxdepth 1 -type f \( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' \) \
    -exec cp -f -t "$1/licenses/$module" {} +
done
