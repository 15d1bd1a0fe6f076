// SPDX-License-Identifier: Apache-2.0

package generations_test

import (
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/modeltest"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

// A view with a sink is staged, adopted and retired. Until the switch, the old generation is the active one.
func TestPendingGenerationIsAdopted(t *testing.T) {
	const replace = "CREATE OR REPLACE VIEW v AS SELECT k, max(n) AS n FROM t GROUP BY k"
	view := ident.Ref{Domain: "d", Kind: ident.KindView, Name: "v"}
	check := func(base catalog.Catalog, statements []ast.Statement, option model.Option) *model.Candidate {
		t.Helper()
		c, errs := model.CheckChanges(base, statements, model.Started(1, true), modeltest.WithSQL, option)
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		return c
	}
	hasPart := func(c *model.Candidate, is func(ast.Definition) bool) bool {
		return slices.ContainsFunc(c.Catalog.PartDefinitions(view), is)
	}
	generation := func(c *model.Candidate) int { return c.Catalog.Find(view).Head().Compiled.Generation }
	noEdit := []ast.Statement{&ast.Alter{Kind: view.Kind, Name: ast.Ident{Name: view.Name}}}

	base := modeltest.MustChangeRunning(t, catalog.Catalog{Domain: "d"}, `
		CREATE TABLE t (k VARCHAR, n BIGINT) FROM FILE 'in' DECODE JSON;
		CREATE VIEW v AS SELECT k, sum(n) AS n FROM t GROUP BY k;
		CREATE EMITTER e FROM v TO FILE 'out' ENCODE JSON`).Catalog
	staging := modeltest.MustChangeRunning(t, base, replace).Staging
	if staging == nil {
		t.Fatal("the replacement is not staged")
	}
	staged := check(base, noEdit, model.Stage(staging, ast.PendingGeneration{Change: "c1"}))
	if generation(staged) != 1 || !hasPart(staged, ast.IsPending) {
		t.Fatalf("after staging: generation %d, or no pending part", generation(staged))
	}

	switched := check(staged.Catalog, nspltest.Parse[ast.Statement](t, replace), model.Adopt("c1"))
	if !switched.Switches || !switched.Adopted || generation(switched) != 2 || hasPart(switched, ast.IsPending) {
		t.Fatalf("switches %v, adopted %v, generation %d", switched.Switches, switched.Adopted, generation(switched))
	}
	for _, put := range switched.Puts {
		if put.Reset {
			t.Errorf("%s starts again at the switch", put.Ref)
		}
	}
	dropped := check(switched.Catalog, noEdit, model.DropRetired([]ident.Ref{view}))
	if !hasPart(switched, ast.IsRetired) || hasPart(dropped, ast.IsRetired) {
		t.Error("retired parts must exist from the switch until they are dropped")
	}

	// A newer change of the view cancels the pending one.
	cancelled := modeltest.MustChangeRunning(t, staged.Catalog, "ALTER VIEW v SET PARALLELISM 2")
	ended := cancelled.Catalog.Find(view).Head().Compiled.Ended
	if hasPart(cancelled, ast.IsPending) || ended == nil || ended.Code != fault.DomainSuperseded {
		t.Errorf("the pending generation has ended with %+v, or its parts remain", ended)
	}
}
