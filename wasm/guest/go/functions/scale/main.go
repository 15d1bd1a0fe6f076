// SPDX-License-Identifier: Apache-2.0

// Command scale is udf::scale(x I64, factor I32) -> I64, which multiplies its arguments.
// Build it with stubwasi -function.
package main

import guest "github.com/nervix-go/nervix/wasm/guest/go"

func init() { guest.Register(guest.Function2(scale)) }

func main() {}

func scale(x int64, factor int32) (int64, error) {
	if factor == 0 {
		return 0, guest.Failure("the factor is zero")
	}
	return x * int64(factor), nil
}
