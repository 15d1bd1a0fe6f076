#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copies the manual, the examples and the guest SDKs to DIR. They keep their paths, so that links
# and example scripts work. Usage, at the top of the checkout: packaging/copy-manual.sh DIR
set -eu
cp -R --parents README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE NOTICE \
  docs examples wasm/guest/testdata/c_counter.wasm "$1/"
rm -rf "$1/examples/tour/out"
find wasm/guest \( -name testdata -o -name target -o -name node_modules \) -prune -o \
  -type f ! -name '*.o' ! -name '*.wasm' -exec cp --parents -t "$1" {} +
