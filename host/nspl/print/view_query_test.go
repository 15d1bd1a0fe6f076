// SPDX-License-Identifier: Apache-2.0

package print_test

import (
	"testing"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
)

func TestViewQuery(t *testing.T) {
	for view, want := range map[string]string{
		`v AS SELECT 1`:          `SELECT 1`,
		`v (a, "B c") AS FROM t`: `SELECT * FROM (FROM t) AS v (a, "B c")`,
		"v (a) AS FROM t JOIN u USING (k) -- using\nUSING TIME ZONE 'using'": "SELECT * FROM (FROM t JOIN u USING (k) -- using\n) " +
			"AS v (a) USING TIME ZONE 'using'",
		`v (a) AS FROM t EMIT FINAL USING TIME ZONE 'UTC'`: `SELECT * FROM (FROM t ) AS v (a) EMIT FINAL USING TIME ZONE 'UTC'`,
	} {
		tree, errs := parse.Statement("CREATE VIEW " + view)
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		if got := print.ViewQuery(tree.(*ast.CreateView)); got != want {
			t.Errorf("%s: got %q, want %q", view, got, want)
		}
	}
}
