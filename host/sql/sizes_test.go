// SPDX-License-Identifier: Apache-2.0

package sql_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// statistics has the size of each file, and the number of values in each column.
type statistics map[string]int64

func (s statistics) Bytes(_, path string) int64               { return s[path] }
func (s statistics) DistinctValues(_, _, column string) int64 { return s[column] }

// With FOLLOW, a table has no statistics, so a new view would get another plan.
func TestStatisticsNeverResetAView(t *testing.T) {
	checkPlanStays(t, "SELECT count(*) FROM large JOIN medium USING (k) JOIN small USING (g) WHERE n = 1")
	checkPlanStays(t, "SELECT g, sum(n) FROM small GROUP BY g")
}

func checkPlanStays(t *testing.T, query string) {
	const finite = "CREATE TABLE small (g BIGINT, n BIGINT) FROM FILE 'small' DECODE JSON;"
	others := `
CREATE TABLE medium (k BIGINT, g BIGINT) FROM FILE 'medium' DECODE JSON;
CREATE TABLE large (k BIGINT) FROM FILE 'large' DECODE JSON;
CREATE VIEW v AS ` + query
	followed := strings.Replace(finite, "DECODE", "FOLLOW DECODE", 1)

	compiler := sql.CompilerWithSizes(statistics{"small": 1 << 10, "medium": 1 << 20, "large": 1 << 30, "g": 3}, nil)
	plans := map[string]bool{}
	for before, after := range map[string]string{finite: followed, followed: finite} {
		created := check(t, compiler, catalog.Catalog{Domain: "d"}, before+others)
		for _, put := range created.Puts {
			if put.Explain != nil {
				plans[put.Explain()] = true
			}
		}
		changed := check(t, compiler, created.Catalog, "DROP TABLE small;"+after, model.Started(1, false))
		if len(changed.ViewChanges) > 0 {
			t.Errorf("%s resets %v", after, changed.ViewChanges)
		}
	}
	if len(plans) != 2 {
		t.Errorf("got the plans %v, want two", plans)
	}
}

const storedTables = `
CREATE TABLE sales (id BIGINT PRIMARY KEY, shop BIGINT, paid BIGINT);
CREATE TABLE shops (id BIGINT PRIMARY KEY, city BIGINT);
CREATE TABLE cities (id BIGINT PRIMARY KEY, zone BIGINT);
CREATE TABLE other (id BIGINT PRIMARY KEY);`

// Asking for a size can take a round trip.
func TestOnlyUsefulSizesAreRead(t *testing.T) {
	const join = " FROM sales JOIN shops ON shop = shops.id"
	for query, want := range map[string]string{
		"SELECT shop, sum(paid) FROM sales GROUP BY shop":             "",
		"SELECT paid, city" + join:                                    "",
		"SELECT city, sum(paid)" + join + " GROUP BY city":            "sales shops",
		"SELECT count(*)" + join + " JOIN cities ON city = cities.id": "cities sales shops",
	} {
		var asked []string
		compiler := sql.CompilerWithSizes(statistics{}, func(relation ident.Name) int64 {
			asked = append(asked, string(relation))
			return 1 << 20
		})
		check(t, compiler, catalog.Catalog{Domain: "d"}, storedTables+"CREATE VIEW v AS "+query)
		slices.Sort(asked)
		if got := strings.Join(asked, " "); got != want {
			t.Errorf("%s reads the sizes of %q, want %q", query, got, want)
		}
	}
}

func TestStoredRowsNeverResetAView(t *testing.T) {
	const view = "CREATE OR REPLACE VIEW v AS SELECT zone, sum(paid) FROM sales JOIN shops ON shop = shops.id " +
		"JOIN cities ON city = cities.id GROUP BY zone;"
	withSales := func(rows int64) *sqlapi.Compiler {
		sizes := map[ident.Name]int64{"sales": rows, "shops": 100, "cities": 10}
		return sql.CompilerWithSizes(statistics{}, func(relation ident.Name) int64 { return sizes[relation] })
	}
	partsOf := func(c *model.Candidate) (text string) {
		for _, part := range c.Catalog.PartDefinitions(ident.Ref{Domain: "d", Kind: ident.KindView, Name: "v"}) {
			text += print.Statement(part)
		}
		return text
	}

	plans := map[string]bool{}
	for before, after := range map[int64]int64{1: 1 << 20, 1 << 20: 1} {
		created := check(t, withSales(before), catalog.Catalog{Domain: "d"}, storedTables+view)
		plans[partsOf(created)] = true
		for _, change := range []string{
			view, "DROP VIEW v;" + view, strings.Replace(view, "FROM sales", "FROM sales AS s", 1),
			"ALTER TABLE shops ADD COLUMN name TEXT",
		} {
			changed := check(t, withSales(after), created.Catalog, change, model.Started(1, true))
			if len(changed.ViewChanges) > 0 || partsOf(changed) != partsOf(created) {
				t.Errorf("with %d rows after %d, %s changes the plan: %v", after, before, change, changed.ViewChanges)
			}
		}
	}
	if len(plans) != 2 {
		t.Errorf("got %d plans, want two", len(plans))
	}
}

// check applies some statements, which must be valid.
func check(t *testing.T, compiler *sqlapi.Compiler, base catalog.Catalog, text string, options ...model.Option) *model.Candidate {
	t.Helper()
	parsed, errs := parse.Text(text)
	if len(errs) > 0 {
		t.Fatal(errs[0].Render(text))
	}
	var statements []ast.Statement
	for _, s := range parsed {
		statements = append(statements, s.Stmt)
	}
	checked, errs := model.CheckChanges(base, statements, append(options, model.CompileSQL(compiler))...)
	if len(errs) > 0 {
		t.Fatal(errs[0].Render(text))
	}
	return checked
}
