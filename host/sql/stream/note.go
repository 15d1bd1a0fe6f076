// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A note describes how a node is computed.
type note struct {
	updating bool
	// details has phrases such as "keeps a group for each customer".
	details []string
	// stages has those that an ad-hoc query has for the node.
	stages []*sqlapi.Stage
}

// describe adds a phrase to what EXPLAIN prints for the node in work.
func (g *generator) describe(phrase string) {
	if !slices.Contains(g.note.details, phrase) {
		g.note.details = append(g.note.details, phrase)
	}
}

// keeps describes state of the node in work that is bounded or expires.
func (g *generator) keeps(what string) { g.describe("keeps " + what) }

// keepsForever describes state that stays until it is retracted, and warns of it if the input has no bound.
func (g *generator) keepsForever(in *stream, what string) { g.keepsForeverWithHint(in, what, "") }

// keepsForeverWithHint is keepsForever with a hint that replaces the default one, unless it is empty.
func (g *generator) keepsForeverWithHint(in *stream, what, hint string) {
	g.keeps(what)
	if hint == "" && in.openWindows {
		hint = "its windows never close, because their input has no event time; " +
			"declare a WATERMARK for the time column, and keep the rows append-only, as EMIT FINAL does for OVER"
	}
	if in.unbounded {
		g.Warn(fault.SQLUnbounded, "the state of `"+string(g.name)+"` grows without bound: it keeps "+what, hint)
	}
}

// sqlOf returns the SQL of e, or of what it converts. It is empty if there is none.
func sqlOf(e *plan.Expr) string {
	if e.SQL == "" && len(e.Args) > 0 {
		return sqlOf(e.Args[0])
	}
	return e.SQL
}

// sqlList returns the first few values for a message.
func sqlList(values []*plan.Expr) string {
	var list []string
	for _, value := range values[:min(len(values), 5)] {
		list = append(list, cmp.Or(sqlOf(value), value.ColumnName()))
	}
	if len(list) < len(values) {
		list = append(list, "...")
	}
	return strings.Join(list, ", ")
}

// sqlConjunction returns the SQL of some conditions.
func sqlConjunction(conditions []*plan.Expr) string {
	var list []string
	for _, condition := range conditions {
		if text := sqlOf(condition); text != "" {
			list = append(list, text)
		}
	}
	return strings.Join(slices.Compact(list), " AND ")
}
