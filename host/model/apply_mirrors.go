// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// ActingUser names the user who becomes the creator of new mirrors.
func ActingUser(name ident.Name) Option { return func(c *candidate) { c.refreshes.user = name } }

// refreshQueue passes the CREATE and REFRESH statements of mirrors to package mirrors, once their
// clients exist, and stores the definitions that it returns.
type refreshQueue struct {
	user    ident.Name
	waiting map[ident.Ref]queuedRefresh
	// warnings becomes Candidate.MirrorWarnings.
	warnings []string
	// resnapshots has the tables that must be read again, such as that of ast.RefreshMirror.Resnapshot.
	resnapshots []ident.Ref
}

// queuedRefresh is a request, and the index of the change that has made it.
type queuedRefresh struct {
	mirrors.Request
	change int
}

// add queues a request, in place of an earlier one for the same mirror.
func (q *refreshQueue) add(change int, mirror ident.Ref, request mirrors.Request) {
	if q.waiting == nil {
		q.waiting = map[ident.Ref]queuedRefresh{}
	}
	request.User = q.user
	q.waiting[mirror] = queuedRefresh{request, change}
}

// addStatement queues ALTER MIRROR REFRESH, which is a change of c.
func (q *refreshQueue) addStatement(c *candidate, change int, s *ast.RefreshMirror) {
	ref := c.ref(ident.KindMirror, s.Name.Name)
	if c.entry(ref) == nil {
		c.unknownTarget(change, ref, s.Name.Span)
		return
	}
	table := c.ref(ident.KindTable, s.Resnapshot)
	switch {
	case s.Verified != nil:
		c.put(change, mirrors.WithVerified(c.now.Find(ref).(*ast.CreateMirror), s.Verified), c.entry(ref).origin)
	case s.Resnapshot == "":
		q.add(change, ref, mirrors.Request{
			Span: s.Name.Span, MayReset: !s.Automatic, MayRemove: !s.Automatic,
			Obstacle: s.Obstacle, UnfitValues: s.UnfitValues, Filled: s.Filled, Occupied: s.Occupied,
		})
	case c.entry(table) == nil:
		c.unknownTarget(change, table, s.Name.Span)
	default:
		q.resnapshot(c, change, table)
	}
}

// resnapshot makes an existing table take another snapshot.
func (q *refreshQueue) resnapshot(c *candidate, change int, table ident.Ref) {
	q.resnapshots = append(q.resnapshots, table)
	c.put(change, c.now.Find(table), change)
}

// run executes the requests of the mirrors whose clients exist. A later statement may create those of
// the others.
func (q *refreshQueue) run(c *candidate) {
	for _, ref := range slices.SortedFunc(maps.Keys(q.waiting), catalog.CompareRefs) {
		mirror, exists := c.now.Find(ref).(*ast.CreateMirror)
		if !exists || !mirrors.CanRefresh(c.now, mirror) {
			continue // the builder reports it
		}
		queued := q.waiting[ref]
		delete(q.waiting, ref)

		change := queued.change
		result, errs := mirrors.Refresh(mirrorDomain(c), mirror, queued.Request, tableValidator{c, change})
		for _, member := range result.Members {
			if member.DefKind() == ident.KindTable {
				c.sql.pins.noteChange(c, member.DefName(), nil)
			}
			c.put(change, c.withStorageName(member), change)
		}
		for _, table := range result.Resnapshots {
			q.resnapshot(c, change, table)
		}
		for _, member := range result.Removed {
			c.removeWithParts(change, member)
		}
		if result.Mirror != nil {
			c.put(change, result.Mirror, c.entry(ref).origin)
		}
		for _, d := range append(errs, c.checkIncludingTypes(mirror)...) {
			c.atChange(change, d)
		}
		maps.Copy(c.sql.sourceResets, result.Resets)
		q.warnings = append(q.warnings, result.Warnings...)
	}
}

// report returns Candidate.MirrorWarnings.
func (q *refreshQueue) report() []string {
	if more := len(q.warnings) - maxNamed; more > 0 {
		return append(q.warnings[:maxNamed], fmt.Sprintf("DESCRIBE MIRROR lists %d more", more))
	}
	return q.warnings
}

func mirrorDomain(c *candidate) mirrors.Domain {
	return mirrors.Domain{Before: c.base, After: c.now, Describe: c.describe, Dialect: c.dialect}
}

// mirror checks the clients of a mirror.
func (b *builder) mirror(r *report, e *entry) {
	r.all(mirrors.Check(mirrorDomain(b.c), e.def.(*ast.CreateMirror)))
}

// tableValidator implements mirrors.Validator for one change of a candidate, which it does not modify.
type tableValidator struct {
	c      *candidate
	change int
}

func (v tableValidator) Compile(definitions catalog.Catalog, table *ast.CreateTable) fault.Diagnostics {
	compiler := v.c.sqlCompiler()
	env, _ := compiler.Environment(definitions)
	_, errs := compiler.API().CompileTable(table, env)
	return errs
}

func (v tableValidator) TryReplace(table *ast.CreateTable) (reset []ident.Ref, errs fault.Diagnostics) {
	trial := newCandidate(v.c.base, v.c.options)
	trial.sql.pins.noteChange(trial, table.DefName(), nil)
	trial.put(0, trial.withStorageName(table), stored)
	if mirrors.TargetTableName(trial.now, table) != "" { // its own emitter follows its columns
		emitter := *trial.now.Find(trial.ref(ident.KindEmitter, table.DefName())).(*ast.CreateEmitter)
		emitter.Sink.Values = ast.Values{}
		trial.put(0, &emitter, stored)
	}
	trial.changes = []ast.Statement{v.c.changes[v.change]}
	endPendingViews(trial)
	trial.compileSQL()
	trial.fillDefaults()
	build(trial, trial.affected())

	errs, _ = trial.found.sorted()
	for _, ref := range slices.SortedFunc(maps.Keys(trial.sql.outcomes), catalog.CompareRefs) {
		if trial.startsAgain(ref) {
			reset = append(reset, ref)
		}
	}
	return reset, errs
}
