// SPDX-License-Identifier: Apache-2.0

package nspltest

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// A chain of predicates is stored as nested calls, which must not exceed the limit on nesting.
func TestPredicateChainsParseAgain(t *testing.T) {
	const prefix = "CREATE JUNCTION j FROM a TO b WHERE "
	for _, n := range []int{1, 50, 99, 100, 300} {
		first, faults := parse.Text(prefix + "x" + strings.Repeat(" IS NOT NULL", n))
		if (len(faults) > 0) != (n >= 100) {
			t.Errorf("%d predicates: %v", n, faults)
		} else if len(faults) == 0 {
			if _, faults := parse.Text(print.Statement(first[0].Stmt)); len(faults) > 0 {
				t.Errorf("%d predicates, printed: %v", n, faults)
			}
		}
	}
	if _, faults := parse.Text(prefix + strings.Repeat("x NOT LIKE 'a' AND ", 1000) + "TRUE"); len(faults) > 0 {
		t.Errorf("conditions side by side are not nested: %v", faults)
	}
}
