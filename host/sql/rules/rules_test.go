// SPDX-License-Identifier: Apache-2.0

package rules_test

import (
	"cmp"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql/bind"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/rules"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

const tables = `
CREATE TABLE a (ak BIGINT, an BIGINT) FROM STDIN DECODE JSON;
CREATE TABLE b (bk BIGINT, bn BIGINT) FROM STDIN DECODE JSON;
CREATE TABLE c (ck BIGINT NOT NULL, cn BIGINT NOT NULL) FROM STDIN DECODE JSON;
CREATE TABLE stock (id BIGINT PRIMARY KEY, price BIGINT) FROM STDIN DECODE JSON;
CREATE TABLE events (k BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts) FROM STDIN DECODE JSON;
CREATE TABLE visits (page BIGINT, seen TIMESTAMP AS now()) FROM STDIN DECODE JSON;
CREATE TABLE salaries (amount BIGINT SENSITIVE) FROM STDIN DECODE JSON;
CREATE TABLE sales (
  sale BIGINT PRIMARY KEY, at_shop INTEGER, item BIGINT, paid BIGINT, cost DECIMAL(9,2), wide DECIMAL(38,0), ratio DOUBLE
) FROM STDIN DECODE JSON;
CREATE TABLE shops (shop BIGINT PRIMARY KEY, in_city BIGINT, brand TEXT) FROM STDIN DECODE JSON;
CREATE TABLE cities (city INTEGER PRIMARY KEY, zone BIGINT) FROM STDIN DECODE JSON;
CREATE TABLE items (sku BIGINT PRIMARY KEY, weight DOUBLE) FROM STDIN DECODE JSON;
CREATE VIEW recent AS SELECT page, seen AS read_at FROM visits;
`

var tableBytes = map[ident.Name]int64{"a": 1 << 30, "b": 1 << 20, "c": 1 << 10, "events": 1 << 30}

var storedRows = map[ident.Name]int64{"sales": 1_000_000, "items": 500_000, "shops": 1000, "cities": 50}

// Each rule has a file of queries, with their plans before and after it. Use -rewrite to update them.
func TestRules(t *testing.T) {
	tested := map[string]bool{}
	for _, rule := range rules.List {
		if tested[rule.Name] {
			continue
		}
		tested[rule.Name] = true
		t.Run(rule.Name, func(t *testing.T) {
			datadriven.RunTest(t, filepath.Join("testdata", rule.Name), func(t *testing.T, d *datadriven.TestData) string {
				change, errs := firstChange(t, rule.Name, d.Input)
				if len(errs) > 0 {
					d.Fatalf(t, "%s", errs[0].Message)
				}
				if (change == "") != (d.Cmd == "keep") {
					d.Fatalf(t, "want the rule to %s the plan; got\n%s", d.Cmd, cmp.Or(change, "no change"))
				}
				return change
			})
		})
	}
}

// firstChange validates the plan after each rule, and shows the first change by the named one.
func firstChange(t *testing.T, name, query string) (change string, errs fault.Diagnostics) {
	defer plan.Recover(&errs)
	statements, errs := parse.Text(tables + "CREATE VIEW v AS " + query)
	if len(errs) > 0 {
		return "", errs
	}
	last := len(statements) - 1
	var definitions catalog.Catalog
	for _, s := range statements[:last] {
		definitions = definitions.With(s.Stmt.(ast.Definition))
	}
	ctx := plan.NewContext(fault.Span{})
	if name == "join_by_size" || name == "aggregate_before_joins" {
		ctx.StoredRows = func(table ident.Name) int64 { return storedRows[table] }
		ctx.TableBytes = func(table ident.Name) int64 { return tableBytes[table] }
	}
	q := bind.New(ctx, sqlapi.Environment{Catalog: definitions}).View(statements[last].Stmt.(*ast.CreateView), nil).Query

	for _, rule := range rules.List {
		before := plan.Format(q)
		q = rule.Apply(ctx, q)
		after := plan.Format(q)
		if err := ctx.Validate(q); err != nil {
			t.Fatalf("after %s: %v\n%s", rule.Name, err, after)
		}
		if rule.Name == name && after != before && change == "" {
			change = before + "becomes\n" + after
		}
	}
	return change, nil
}
