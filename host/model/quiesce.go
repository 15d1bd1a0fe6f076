// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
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
	if old == nil && c.needsBackfill(next) {
		return LevelEntityPause
	}
	if old != nil && next != nil && shape(ast.ErrorPolicyOf(old)) != shape(ast.ErrorPolicyOf(next)) {
		return LevelEntityPause
	}
	runsNothing := ref.Kind == ident.KindPlacement || ref.Kind == ident.KindMirror || ref.Kind == ident.KindFunction ||
		ast.InSchema(ref.Kind)
	if old == nil || runsNothing || effect != Paused && effect != Rebuilt {
		return LevelDynamic
	}
	if level, ok := c.viewPartLevel(old, next); ok {
		return level
	}
	if c.widensSchema(next) || c.describesWritableTable(next) {
		return LevelEntityPause
	}
	kind := ast.KindOf(next.DefKind())
	if kind == nil {
		if next.DefKind() == ident.KindVhost && shape(withoutBundleVersion(old)) == shape(withoutBundleVersion(next)) {
			return LevelDynamic
		}
		if relay, ok := next.(*ast.CreateRelay); ok {
			undone := *relay
			if undone.Materialized = !undone.Materialized; fixedShape(&undone) == fixedShape(old) {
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
	if shape(ast.AttachmentOf(old)) != shape(ast.AttachmentOf(next)) {
		level = max(level, LevelEntityPause)
	}
	for _, c := range kind.Clauses {
		if shape(c.In(old)) != shape(c.In(next)) {
			level = max(level, c.Level)
		}
		if shape(c.References(nil, old)) != shape(c.References(nil, next)) {
			level = max(level, c.Rewired)
		}
	}
	return level
}

// changesState compares two definitions of one operator, and reports whether a clause differs on which the
// layout of its keyed state depends. The operator must then restart, to convert or reset that state.
func changesState(old, next ast.Definition) bool {
	for _, c := range ast.KindOf(next.DefKind()).Clauses {
		if c.Resets && shape(c.In(old)) != shape(c.In(next)) {
			return true
		}
	}
	w, ok := next.(*ast.CreateWindow)
	return ok && !slices.Equal(aggregatesOf(w), aggregatesOf(old.(*ast.CreateWindow)))
}
