// SPDX-License-Identifier: Apache-2.0

package nspltest

import (
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// TB is what testing.TB and rapid.TB have in common for Parse.
type TB interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Parse returns the statements of a script, which must be valid and all have type T.
func Parse[T ast.Statement](t TB, script string) (statements []T) {
	t.Helper()
	parsed, faults := parse.Text(script)
	if len(faults) > 0 {
		t.Fatalf("%s\n%v", script, faults)
	}
	for _, p := range parsed {
		statements = append(statements, p.Stmt.(T))
	}
	return statements
}
