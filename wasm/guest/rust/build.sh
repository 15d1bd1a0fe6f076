#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Builds the Rust guests into a folder, and those that only tests use into tests/ below it: build.sh DIR [NAME].
# It needs Rust 1.100 and `rustup target add wasm32-unknown-unknown`. RUSTC names another compiler, and
# build.sh --present only checks for the target.
set -euo pipefail
dir="${1:?usage: build.sh DIR [NAME]}"
target=wasm32-unknown-unknown
rustc="${RUSTC:-rustc}"
if ! command -v "$rustc" >/dev/null || [[ ! -d "$("$rustc" --print target-libdir --target "$target")" ]]; then
  echo "$rustc is not installed, or lacks the target $target"
  exit 3
fi
[[ "$dir" != --present ]] || exit 0
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
flags=(--edition 2024 --target "$target" -C opt-level=3 -C panic=abort -C codegen-units=1 -C embed-bitcode=yes)
"$rustc" "${flags[@]}" --crate-type rlib --crate-name nervix_guest --cfg 'feature="std"' src/lib.rs -o "$work/libnervix_guest.rlib"
names=(first reference sessions tests/mirror)
[[ -z "${2:-}" ]] || names=("$2")
mkdir -p "$dir/tests" "$dir/functions"

build() {
  local base
  base="$(basename "$1")"
  "$rustc" "${flags[@]}" -C lto=fat -C strip=symbols -C link-arg=--stack-first -C link-arg=-zstack-size=65536 \
    --crate-type cdylib --crate-name "$base" --extern nervix_guest="$work/libnervix_guest.rlib" "examples/$1.rs" -o "$work/$base.wasm"
  install -m 644 "$work/$base.wasm" "$dir/${1%"$base"}rust_$base.wasm"
}

running=()
for name in "${names[@]}"; do
  build "$name" &
  running+=($!)
done
for job in "${running[@]}"; do wait "$job"; done
