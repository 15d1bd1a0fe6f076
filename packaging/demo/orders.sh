#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Prints one order per customer and second, until its output is closed.
set -eu
order=0
while true; do
  for customer in ann bob eve; do
    order=$((order + 1))
    printf '{"customer":"%s","amount":%d.50}\n' "$customer" $((order * 37 % 100))
  done
  sleep 1
done
