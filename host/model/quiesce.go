// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Level is how much of a running domain must be quiet before a change takes effect. Greater levels include smaller ones.
type Level = ast.Level

// The levels.
const (
	LevelDynamic     = ast.Dynamic
	LevelEntityPause = ast.EntityPause
	LevelDomainPause = ast.DomainPause
)

// level returns the pause that the changes need for one object. It follows from the difference
// between the definitions, not from the statements that produced it.
func (c *candidate) level(ref ident.Ref, effect Effect) Level {
	old, next := c.base.Find(ref), c.now.Find(ref)
	if old == nil && c.needsBackfill(next) || c.reroutesWriteLog(ref) {
		return LevelEntityPause
	}
	if old != nil && next != nil && astutil.Shape(ast.ErrorPolicyOf(old)) != astutil.Shape(ast.ErrorPolicyOf(next)) {
		return LevelEntityPause
	}
	runsNothing := ref.Kind == ident.KindPlacement || ref.Kind == ident.KindMirror || ref.Kind == ident.KindFunction ||
		ast.InSchema(ref.Kind) || ast.IsInlined(ref.Kind)
	if old == nil || runsNothing || effect != Paused && effect != Rebuilt {
		return LevelDynamic
	}
	if retired.Is(next) || ast.OwnerOf(next).Kind == ident.KindEmitter { // no new row reaches either
		return LevelEntityPause
	}
	if level, ok := c.viewPartLevel(old, next); ok {
		return level
	}
	if c.widensSchema(next) || c.describesWritableTable(next) {
		return LevelEntityPause
	}
	kind := ast.KindOf(next.DefKind())
	if kind == nil {
		if next.DefKind() == ident.KindVhost && astutil.Equivalent(withoutBundleVersion(old), withoutBundleVersion(next)) {
			return LevelDynamic
		}
		if relay, ok := next.(*ast.CreateRelay); ok {
			undone := *relay
			undone.Materialized = !undone.Materialized
			if astutil.FixedShape(&undone) == astutil.FixedShape(old) {
				return LevelEntityPause
			}
		}
		return LevelDomainPause
	}
	level := kind.Least
	if changesState(old, next) || slices.Contains(c.resets, ref) || c.committedRef(ref) != ref ||
		changesTarget(old, next) {
		level = max(level, LevelEntityPause)
	}
	if astutil.Shape(ast.AttachmentOf(old)) != astutil.Shape(ast.AttachmentOf(next)) {
		level = max(level, LevelEntityPause)
	}
	for _, c := range kind.Clauses {
		if astutil.Shape(c.In(old)) != astutil.Shape(c.In(next)) {
			level = max(level, c.Level)
		}
		if astutil.Shape(c.References(nil, old)) != astutil.Shape(c.References(nil, next)) {
			level = max(level, c.Rewired)
		}
	}
	return level
}

// changesState compares two definitions of one operator, and reports whether a clause differs on which the
// layout of its keyed state depends. The operator must then restart, to convert or reset that state.
func changesState(old, next ast.Definition) bool {
	for _, c := range ast.KindOf(next.DefKind()).Clauses {
		if c.Resets && astutil.Shape(c.In(old)) != astutil.Shape(c.In(next)) {
			return true
		}
	}
	w, ok := next.(*ast.CreateWindow)
	return ok && !slices.Equal(aggregatesOf(w), aggregatesOf(old.(*ast.CreateWindow)))
}

// viewPartLevel returns the pause for a changed part of a view, if that is less than its kind needs. The relay
// and schema of a new generation concern only the operators that use them, unless those are the user's.
func (c *candidate) viewPartLevel(old, next ast.Definition) (_ Level, ok bool) {
	ref, owner := c.now.Ref(next), ast.OwnerOf(next).In(c.domain)
	switch {
	case owner.Kind != ident.KindView || c.rewritten(ref) || slices.Contains(c.resets, ref):
		return 0, false
	case astutil.Shape(old) == astutil.Shape(next) && (ast.IsPending(old) || !ref.Kind.Operator()):
		return LevelDynamic, true
	case !astutil.IsRelayOrSchema(ref) ||
		astutil.CompiledOf(c.base.Find(owner)).Generation == astutil.CompiledOf(c.now.Find(owner)).Generation:
		return 0, false
	}
	return LevelEntityPause, !c.isSharedSchema(ref)
}

// isSharedSchema reports whether ref is a schema that a user's definition, other than an emitter, names.
func (c *candidate) isSharedSchema(ref ident.Ref) bool {
	for user := range c.now.Referrers(ref) {
		if ref.Kind == ident.KindSchema && user.Kind != ident.KindEmitter && !ast.IsGenerated(c.now.Find(user)) {
			return true
		}
	}
	return false
}
