// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/modeltest"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

func TestSQLRejections(t *testing.T) {
	base := modeltest.SQLCatalog(t)
	var private string
	for relay := range base.OfKind(ident.KindRelay) {
		if ast.IsPrivate(relay) {
			private = string(relay.DefName())
		}
	}
	for text, want := range map[string]fault.Code{
		"DROP RELAY PRIVATE": fault.SQLOwned,
		"CREATE EMITTER x FROM w TO STDOUT ENCODE JSON INHERIT n": fault.SQLUpdating,
		"DROP INGESTOR t":                                                                 fault.SQLOwned,
		"ALTER SCHEMA v DROP FIELD m":                                                     fault.SQLOwned,
		"ALTER RELAY v RENAME TO x":                                                       fault.SQLOwned,
		"CREATE INGESTOR i FROM FILE 'x' DECODE JSON TO t":                                fault.SQLOwned,
		"CREATE EMITTER x FROM PRIVATE TO STDOUT ENCODE JSON":                             fault.SQLOwned,
		"CREATE VIEW x AS SELECT * FROM PRIVATE":                                          fault.SQLOwned,
		"CREATE VIEW t AS SELECT * FROM unread":                                           fault.ObjectExists,
		"CREATE VIEW once AS SELECT * FROM t":                                             fault.ObjectExists,
		"CREATE VIEW x AS SELECT * FROM y; CREATE VIEW y AS SELECT * FROM x":              fault.SQLUnsupported,
		"CREATE VIEW x AS SELECT z FROM t; CREATE EMITTER x FROM x TO STDOUT ENCODE JSON": fault.SQLName,
		"DROP TABLE t; CREATE TABLE t (k VARCHAR) FROM FILE 'in' DECODE JSON":             fault.SQLName,
		"DROP TABLE t":   fault.ObjectReferenced,
		"DROP VIEW w":    fault.ObjectReferenced,
		"DROP UDF twice": fault.ObjectReferenced,
		"CREATE TABLE x (n INT) FROM KAFKA nowhere TOPIC 'x' OFFSET BY DOMAIN DECODE JSON":        fault.ResolveUnknown,
		"ALTER TABLE t SET PARALLELISM 2":                                                         fault.ModelParallelism,
		"CREATE VIEW x AS WITH c AS (SELECT k FROM v) SELECT k FROM t; ALTER TABLE t RENAME TO c": fault.SQLName,
	} {
		_, errs := modeltest.ChangeRunning(t, base, strings.ReplaceAll(text, "PRIVATE", private))
		if len(errs) != 1 || errs[0].Code != want || want != fault.SQLOwned && strings.Contains(errs.Error(), "__") {
			t.Errorf("%s: got %v, want one %s", text, errs, want)
		}
	}
}

func TestFirstEmitterOfStoppedViewIsWarned(t *testing.T) {
	base := modeltest.MustChangeRunning(t, modeltest.SQLCatalog(t), "CREATE VIEW x AS SELECT k FROM t").Catalog
	add := nspltest.Parse[ast.Statement](t, "CREATE EMITTER late FROM x TO STDOUT ENCODE JSON")
	c, errs := model.CheckChanges(base, add, model.Started(1, false), modeltest.WithSQL)
	if len(errs) > 0 || len(c.Warnings) != 1 || c.Warnings[0].Code != fault.SQLHistory {
		t.Errorf("errors %v, or no warning", errs)
	}
}

func TestViewsInAnyOrderOfATransaction(t *testing.T) {
	run := model.NewRun(catalog.Catalog{Domain: "d"}, modeltest.WithSQL)
	statements := nspltest.Parse[ast.Statement](t, modeltest.SQLDomain)
	for i := range statements {
		_, errs := run.Add(statements[i : i+1])
		if complete := run.Lack() == ""; len(errs) > 0 || complete != (i == len(statements)-1) {
			t.Fatalf("statement %d: errors %v, lacks %q", i+1, errs, run.Lack())
		}
	}
}

func TestUnreadColumns(t *testing.T) {
	const table = `CREATE TABLE t (a VARCHAR, b VARCHAR, c VARCHAR, d VARCHAR, e VARCHAR AS upper(d))
		FROM FILE 'in' DECODE JSON; CREATE VIEW v AS SELECT a AS x FROM t;`
	for reader, want := range map[string][]bool{
		"": {false, true, true, false},
		"CREATE VIEW w AS SELECT count(*) FROM t WHERE c > 'x'": {false, true, false, false},
		"CREATE EMITTER w FROM t TO STDOUT ENCODE JSON":         {false, false, false, false},
	} {
		checked, errs := model.Check("d", nil, nspltest.Parse[ast.Statement](t, table+reader), modeltest.WithSQL)
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		g := checked.Graph
		if got := g.UnreadColumns(g.Ingestor("t")); !slices.Equal(got, want) {
			t.Errorf("with %q: %v, want %v", reader, got, want)
		}
	}
}
