// SPDX-License-Identifier: Apache-2.0

// Package modeltest has the fixtures that the tests of host/model and its packages share.
package modeltest

import (
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/sql"
)

// WithSQL supplies the SQL compiler.
var WithSQL = model.CompileSQL(sql.Compiler())

// SQLDomain names each object before it defines it.
const SQLDomain = `
CREATE EMITTER e FROM w TO FILE 'out' ENCODE JSON;
CREATE VIEW w AS WITH c AS (SELECT * FROM once) SELECT k, COUNT(*) AS n FROM c GROUP BY k;
CREATE DEDUPLICATOR d FROM v DEDUPLICATE ON k MAX TIME 1h TO once;
CREATE RELAY once SCHEMA v UNBRANCHED;
CREATE VIEW v AS SELECT k, (twice(n)) AS m FROM t;
CREATE TABLE t (k VARCHAR NOT NULL, n BIGINT NOT NULL) FROM FILE 'in' DECODE JSON;
CREATE TABLE unread (n BIGINT) FROM STDIN DECODE JSON;
CREATE UDF twice WITH NSPL_1 ARGS (x I64) RETURNS I64 CODE $$ x * 2 $$`

// ChangeRunning checks some statements in a domain that runs for the first time.
func ChangeRunning(t *testing.T, base catalog.Catalog, text string) (*model.Candidate, fault.Diagnostics) {
	t.Helper()
	return model.CheckChanges(base, nspltest.Parse[ast.Statement](t, text), model.Started(1, true), WithSQL)
}

// MustChangeRunning is ChangeRunning, and fails the test on an error.
func MustChangeRunning(t *testing.T, base catalog.Catalog, text string) *model.Candidate {
	t.Helper()
	c, errs := ChangeRunning(t, base, text)
	if len(errs) > 0 {
		t.Fatalf("%s: %v", text, errs)
	}
	return c
}

// SQLCatalog returns the definitions of SQLDomain.
func SQLCatalog(t *testing.T) catalog.Catalog {
	t.Helper()
	return MustChangeRunning(t, catalog.Catalog{Domain: "d"}, SQLDomain).Catalog
}

// Restarted returns the sorted names of the objects that are reset or get a new generation.
func Restarted(c *model.Candidate) (names []string) {
	for _, r := range c.Restarts {
		names = append(names, string(r.Ref.Name))
	}
	for _, change := range c.ViewChanges {
		names = append(names, string(change.Ref.Name))
	}
	slices.Sort(names)
	return names
}
