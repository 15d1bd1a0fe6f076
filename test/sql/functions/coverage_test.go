// SPDX-License-Identifier: Apache-2.0

package functions

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

var rewrite = flag.Bool("rewrite", false, "rewrite testdata/coverage.txt")

// TestCoverage checks that each function of DuckDB is present or omitted, as testdata/coverage.txt says.
func TestCoverage(t *testing.T) {
	const path = "testdata/coverage.txt"
	var table strings.Builder
	for _, f := range askDuckDB[[]duckFunction](t, "functions", nil) {
		alternative, omitted := scalar.Omitted(f.Name)
		_, errs := compile(t, `"`+f.Name+`"(1)`, nil)
		status := "present"
		switch {
		case omitted && (len(errs) == 0 || errs[0].Code != fault.SQLUnsupported || errs[0].Hint != alternative):
			t.Errorf("%s is listed as omitted, but a call gives %v", f.Name, errs)
		case omitted:
			status = "omitted"
		case len(errs) > 0 && (errs[0].Code == fault.SQLName || strings.HasSuffix(errs[0].Message, "is not supported")):
			t.Errorf("%s is not listed as omitted, but %s", f.Name, errs[0].Message)
		}
		fmt.Fprintln(&table, status, f.Name)
	}
	if *rewrite {
		nodes.WriteFile(t, path, []byte(table.String()))
	}
	if string(nodes.ReadFile(t, path)) != table.String() {
		t.Errorf("%s is out of date; run the test with -rewrite, and review the difference", path)
	}
}
