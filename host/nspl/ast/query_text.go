// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// SQLReservedWords must be quoted to name a column or table in a query.
const SQLReservedWords = `ALL AND AS ASC CASE CREATE CROSS DESC DISTINCT ELSE END EXCEPT FALSE FETCH FOR FROM GROUP
	HAVING IN INNER INTERSECT INTO IS JOIN LATERAL LIMIT NOT NULL OFFSET ON OR ORDER QUALIFY SELECT TABLE THEN TRUE
	UNION USING WHEN WHERE WINDOW WITH`

// SQLText is SQL as the user wrote it. It is printed in place of the tree that was parsed from it, and
// is ignored when definitions are compared. To change the tree, edit the text and parse it again.
type SQLText struct {
	Value string
	Span  fault.Span
}

// At returns the text of an element of the tree, or "" if the span is outside t.
func (t SQLText) At(span fault.Span) string {
	start := span.Offset - t.Span.Offset
	if start < 0 || span.Length < 0 || start+span.Length > len(t.Value) {
		return ""
	}
	return t.Value[start : start+span.Length]
}

// Tables returns the operands of FROM that are a path or the name of an object, at any depth and in
// written order. References to named queries are left out.
func (q *Query) Tables() []*FromItem { return q.tables(nil) }

func (q *Query) tables(named []SQLName) (items []*FromItem) {
	for _, with := range q.With {
		items = append(items, with.Query.tables(named)...)
		named = append(named, with.Name)
	}
	for _, s := range q.Selects {
		items = append(items, s.From.tables(named)...)
	}
	return items
}

func (f *FromItem) tables(named []SQLName) []*FromItem {
	switch {
	case f == nil, f.Unnest != nil:
		return nil
	case f.Query != nil:
		return f.Query.tables(named)
	case f.Join != nil:
		return append(f.Join.Left.tables(named), f.Join.Right.tables(named)...)
	case f.Window != nil:
		return f.Window.Input.tables(named)
	case slices.ContainsFunc(named, func(n SQLName) bool { return strings.EqualFold(n.Text, f.Name.Text) }):
		return nil
	}
	return []*FromItem{f}
}
