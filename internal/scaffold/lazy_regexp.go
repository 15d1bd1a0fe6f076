// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"regexp"
	"sync"
)

// lazyRegexp compiles an expression when it is first used. Most commands use none, and should start quickly.
func lazyRegexp(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
