#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Packs the output of `make release` as DIST/nervix-VERSION-linux-ARCH.tar.gz.
# Usage, at the top of the checkout: packaging/archive.sh RELEASE_DIR DIST
set -eu
release=$1 bin=$1/bin dist=$2
version=$("$bin/nervixd" version)
name=nervix-$(echo "$version" | awk '{ sub("^v", "", $2); sub("/", "-", $4); print $2 "-" $4 }')
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
top=$stage/$name
mkdir -p "$top/bin" "$top/completion" "$top/systemd" "$dist"

cp -R "$release/." "$top/"
cp -R --parents packaging/kubernetes "$top/"
cp packaging/nervixd.service "$top/systemd/"
for program in nervix nervixd; do
  "$bin/$program" completion bash >"$top/completion/$program.bash"
  "$bin/$program" completion zsh >"$top/completion/_$program"
  "$bin/$program" completion fish >"$top/completion/$program.fish"
done

packaging/copy-manual.sh "$top"

tar -C "$stage" --owner=0 --group=0 --mode=u+w,go=rX --sort=name -czf "$dist/$name.tar.gz" "$name"
echo "$dist/$name.tar.gz"
