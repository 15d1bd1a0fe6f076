// SPDX-License-Identifier: Apache-2.0

// Package clockowners tests that only the packages in owners.txt use the machine's clock. Most code
// should take domain time from a bound clock instead, which needs no permission.
//
// Each line of owners.txt has a directory, its classes separated by commas, and a reason:
//
//	utc     reads the time of day through osclock, or makes a time-based UUID
//	timers  uses the monotonic clock through osclock, a lane, a socket or a library's timeout
//	direct  bypasses osclock, as time.Now and all C and JavaScript do
//
// Only _test.go files and testdata are exempt. The check reads source text, so it does not see the
// clocks that libraries read internally, or a library's timeout that is set outside a literal.
package clockowners
