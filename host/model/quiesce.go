// SPDX-License-Identifier: Apache-2.0

package model

import "github.com/nervix-go/nervix/host/nspl/ast"

// Level is how much of a running domain must be quiet before a change takes effect (nspl 2.6). Greater levels include smaller ones.
type Level = ast.Level

// The levels.
const (
	LevelDynamic     = ast.Dynamic
	LevelEntityPause = ast.EntityPause
	LevelDomainPause = ast.DomainPause
)

// levelOf is the level of one changed definition; old is nil for a new one.
func levelOf(old, next ast.Definition) Level {
	if old == nil || fixedShape(old) == fixedShape(next) {
		return LevelDynamic
	}
	kind := ast.KindOf(next.DefKind())
	if kind == nil {
		return LevelDomainPause
	}
	level := kind.Least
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
