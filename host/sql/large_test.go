// SPDX-License-Identifier: Apache-2.0

package sql_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// numbered returns a list of n items, in each of which # stands for its index.
func numbered(n int, item string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(item, "#", strconv.Itoa(i))
	}
	return strings.Join(items, ", ")
}

// largeQueries are near the limits at their size. The ? of a query stands for a list of that many items.
var largeQueries = []struct {
	name        string
	size        int
	query, item string
}{
	{"aggregates", 4000, "SELECT ? FROM a", "sum(n + #)"},
	{"windows", 4000, "SELECT ? FROM a", "lag(n + #) OVER (ORDER BY t)"},
	{"distinct", 4000, "SELECT DISTINCT ? FROM a", "n + #"},
	{"group", 4000, "SELECT ?, count(*) FROM a GROUP BY ?", "n + #"},
	{"order", 4000, "SELECT ? FROM a ORDER BY ? LIMIT 1", "n + #"},
	{"columns", 4096, "SELECT ? FROM a", "n + # AS c#"},
	{"names", 4096, "SELECT ? FROM (SELECT " + numbered(4096, "n + # AS c#") + " FROM a)", "c#"},
	{"union", 4000, "SELECT ? FROM a UNION BY NAME SELECT ? FROM e", "k + # AS c#"},
	{"values", 10_000, "VALUES ?", "(#, 'the name of row number #', #.5, DATE '2020-01-01')"},
	{"in", 30_000, "SELECT k FROM a WHERE n IN (?)", "#"},
	{"constants", 4, "SELECT ? FROM a", strings.Repeat("upper(", 90) + "range(200000)::TEXT" + strings.Repeat(")", 90)},
}

func TestLongColumnOfValues(t *testing.T) {
	c := compile(newDomain(t, domain), "VALUES "+numbered(1000, "('#"+strings.Repeat("x", 500)+"')"))
	if len(c.errs) > 0 {
		t.Fatal(c.errs[0].Message)
	}
	c.checkInvariants(t)
}

// Long lists are searched by hash, which must find the same names, keys and calls as a comparison.
func TestLookupsInLongLists(t *testing.T) {
	base := newDomain(t, domain)
	expand := strings.NewReplacer(
		"$columns", numbered(20, `n + # AS "Ä#"`), "$keys", numbered(20, "n + #"),
		"$maxima", numbered(20, "max(n + #)"), "$lags", numbered(20, "lag(n + #) OVER (ORDER BY t)"))
	// The first and last columns of each query are the same.
	for _, query := range []string{
		`SELECT $columns, "ä0" AS again FROM a`,
		`SELECT n + 17, q."ä17" FROM (SELECT n, $columns FROM a) q`,
		`SELECT k, "ä3" FROM (SELECT k, $columns, k AS "ä3" FROM a)`,
		"SELECT $keys, n + 0 FROM a GROUP BY $keys",
		"SELECT $maxima, max(n + 0) FROM a",
		"SELECT $lags, lag(n + 0) OVER (ORDER BY t) FROM a",
	} {
		c := compile(base, expand.Replace(query))
		if len(c.errs) > 0 {
			t.Fatalf("%s: %v", query, c.errs)
		}
		values := map[*plan.Column]*plan.Expr{}
		if project, ok := c.bound.Root.(*plan.Project); ok {
			for _, d := range project.Columns {
				values[d.Column] = d.Value
			}
		}
		first := plan.Read(c.bound.Outputs[0].Column).Substitute(values)
		last := plan.Read(c.bound.Outputs[len(c.bound.Outputs)-1].Column).Substitute(values)
		if !first.Equal(last) {
			t.Errorf("%s: %s differs from %s", query, first, last)
		}
	}
}

func TestFoldingBudget(t *testing.T) {
	b := scalar.New(plan.NewContext(fault.Span{}), sql.Environment{})
	folds := func(bytes int64) bool {
		return b.Function("length", b.Function("repeat", b.String("x"), plan.Integer(bytes))).IsInteger()
	}
	if !folds(1 << 20) {
		t.Error("the first costly constant is not folded")
	}
	for range 40 {
		folds(1 << 20)
	}
	if folds(1 << 20) {
		t.Error("a costly constant is folded beyond the budget")
	}
	if !folds(2000) {
		t.Error("a cheap constant is not folded beyond the budget")
	}
}

// BenchmarkLargeQueries parses, compiles and checks views at two sizes, whose times should differ fourfold.
func BenchmarkLargeQueries(b *testing.B) {
	base := newDomain(b, domain)
	for _, q := range largeQueries {
		for _, size := range []int{q.size / 4, q.size} {
			text := "CREATE VIEW v AS " + strings.ReplaceAll(q.query, "?", numbered(size, q.item))
			b.Run(fmt.Sprint(q.name, "/", size), func(b *testing.B) {
				for b.Loop() {
					view, errs := parse.Statement(text)
					if len(errs) == 0 {
						_, errs = model.CheckChanges(base, []ast.Statement{view}, model.CompileSQL(sql.Compiler()))
					}
					if len(errs) > 0 {
						b.Fatal(errs[0].Message)
					}
				}
			})
		}
	}
}
