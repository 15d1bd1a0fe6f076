// SPDX-License-Identifier: Apache-2.0

package planner_test

import (
	"testing"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/registry"
)

func parseAll(t *testing.T, text string) (statements []ast.Statement) {
	parsed, bad := parse.Text(text)
	if len(bad) > 0 {
		t.Fatal(bad)
	}
	for _, p := range parsed {
		statements = append(statements, p.Stmt)
	}
	return statements
}

// afterCommit returns the next revision of a domain, after statements that drop nothing.
func afterCommit(t *testing.T, d planner.Domain, text string) planner.Domain {
	step, bad := d.Plan(planner.Step{First: 1, Statements: parseAll(t, text)}, nil)
	if len(bad) > 0 {
		t.Fatal(bad)
	}
	next := *d.Stored
	next.Model++
	for _, put := range step.Mutation(d.Stored, 1).Puts {
		next.Define(&registry.Definition{Key: put.Key, Text: put.Text, Descriptor: put.Descriptor, StorageName: put.StorageName})
	}
	read, unreadable := planner.Read(&next, d)
	if len(unreadable) > 0 {
		t.Fatal(unreadable)
	}
	return read
}

func TestDraftFollowsOnlyStagedTables(t *testing.T) {
	const staged = ast.StagingPrefix + "1_x_1.n"
	base := planner.Offline(parseAll(t, "CREATE DOMAIN d;")[0].(*ast.CreateDomain))
	base.Stored.Status, base.Running = registry.Running, true
	base = afterCommit(t, base, "CREATE TABLE a (id INT); CREATE TABLE b (id INT); CREATE VIEW v AS SELECT count(*) FROM b;")
	for other, want := range map[string]bool{"": true, "CREATE TABLE c (id INT);": false, "ALTER TABLE a ADD x INT;": false} {
		draft, bad := base.Draft(parseAll(t, "CREATE TABLE n (id INT);"))
		if len(bad) > 0 {
			t.Fatal(bad)
		}
		later := afterCommit(t, base, "CREATE TABLE "+staged+" (id INT);"+other)
		if got := draft.FollowStaged(later, 1); got != want {
			t.Fatalf("beside %q: got %t, want %t", other, got, want)
		}
		if want {
			queued, _, bad := draft.Add(parseAll(t, "DROP TABLE n; ALTER TABLE "+staged+" RENAME TO n;"))
			if len(bad) > 0 || queued[1].Lack != "" {
				t.Errorf("the swap is invalid: %v, %v", bad, queued)
			}
		}
	}
}
