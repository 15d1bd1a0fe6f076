// SPDX-License-Identifier: Apache-2.0

// Package leaks checks for leaked goroutines in tests whose stores or processes end slowly.
package leaks

import (
	"fmt"
	"os"

	"go.uber.org/goleak"
)

// Exit ends the test binary with the code that testing.M.Run returned, or with 1 if goroutines remain.
// It waits much longer for them than goleak.VerifyTestMain.
func Exit(code int) {
	if code != 0 {
		os.Exit(code)
	}
	var err error
	for range 61 {
		if err = goleak.Find(); err == nil {
			os.Exit(0)
		}
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
