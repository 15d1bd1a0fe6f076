// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// MaxPreceding is the greatest n in ROWS BETWEEN n PRECEDING AND CURRENT ROW.
const MaxPreceding = 1000

// windowScope has the named windows of one SELECT. Its WINDOW clause follows the calls that use it, so
// these are completed afterward.
type windowScope struct {
	named map[string]*ast.Over
	// pending lists the incomplete windows in written order, and bases has the name that each refers to.
	pending []*ast.Over
	bases   map[*ast.Over]ast.SQLName
	// inside is set while a window is being parsed.
	inside bool
}

func (s *windowScope) postpone(w *ast.Over, base ast.SQLName) {
	if base.Text == "" {
		return
	}
	if s.bases == nil {
		s.bases = map[*ast.Over]ast.SQLName{}
	}
	s.pending = append(s.pending, w)
	s.bases[w] = base
}

// over parses what follows OVER.
func (p *parser) over() *ast.Over {
	if p.sql.windows.inside {
		p.unsupported("OVER inside a window", "compute the inner function in a subquery")
	}
	w, base := p.windowSpecification()
	p.sql.windows.postpone(w, base)
	return w
}

// windowSpecification parses a window, and returns the name of the one that it extends, if any.
func (p *parser) windowSpecification() (w *ast.Over, base ast.SQLName) {
	start := p.tok.Span.Offset
	if !p.acceptSign("(") {
		base = p.sqlName("window")
		return &ast.Over{Node: p.from(start)}, base
	}
	if p.atSQLName() && !p.tok.IsWord("PARTITION", "ROWS", "RANGE", "GROUPS") && !p.peek().IsWord("BY") {
		base = p.sqlName("window")
	}
	p.sql.windows.inside = true
	w = &ast.Over{}
	if p.accept("PARTITION BY") {
		p.clauseList(func() { w.PartitionBy = append(w.PartitionBy, rowElements(p.sqlExpr())...) })
	}
	if p.accept("ORDER BY") {
		w.OrderBy = p.sortKeys(false)
	}
	w.Preceding = p.frame()
	p.expectSign(")")
	p.sql.windows.inside = false
	w.Node = p.from(start)
	return w, base
}

// frame parses an optional frame, and returns its number of preceding rows.
func (p *parser) frame() *ast.Uint {
	remedy := fmt.Sprintf("write ROWS BETWEEN n PRECEDING AND CURRENT ROW with n up to %d, or use GROUP BY or HOP", MaxPreceding)
	rejectOthers := func() {
		if p.tok.IsWord("RANGE", "GROUPS", "UNBOUNDED", "FOLLOWING", "EXCLUDE") {
			p.unsupported("a frame with "+p.keyword(), remedy)
		}
	}
	rejectOthers()
	if !p.accept("ROWS") {
		return nil
	}
	between := p.accept("BETWEEN")
	rejectOthers()
	n := ast.Uint{Span: p.tok.Span}
	if !p.accept("CURRENT ROW") {
		n = p.number()
		rejectOthers()
		p.expect("PRECEDING")
	}
	if n.Value > MaxPreceding {
		p.unsupportedAt(n.Span, fmt.Sprintf("a frame of more than %d PRECEDING rows", MaxPreceding), remedy)
	}
	if between {
		p.expect("AND")
		if end := p.peek(); end.IsWord("PRECEDING", "FOLLOWING") {
			p.unsupported("a frame that ends with "+strings.ToUpper(end.Text), remedy)
		}
		p.expect("CURRENT ROW")
	}
	rejectOthers()
	return &n
}

// windowClause parses an optional `WINDOW name AS (..), ..`.
func (p *parser) windowClause() {
	scope := &p.sql.windows
	if scope.named != nil || !p.skipWord("WINDOW") {
		return
	}
	scope.named = map[string]*ast.Over{}
	p.clauseList(func() {
		name := p.sqlName(classNewName)
		if scope.named[strings.ToLower(name.Text)] != nil {
			p.refuse(fault.SQLName, name.Span, "the window `"+name.Text+"` is defined twice", "rename one of them")
		}
		p.expect("AS")
		w, base := p.windowSpecification()
		if base.Text != "" {
			p.extendWindow(w, base)
		}
		scope.named[strings.ToLower(name.Text)] = w
	})
}

// resolveWindows completes the windows that refer to a named one.
func (p *parser) resolveWindows() {
	scope := &p.sql.windows
	for _, w := range scope.pending {
		p.extendWindow(w, scope.bases[w])
	}
	scope.pending, scope.bases = nil, nil
}

// extendWindow copies the clauses of a named window to w.
func (p *parser) extendWindow(w *ast.Over, name ast.SQLName) {
	base := p.repeatWindow(p.sql.windows.named[strings.ToLower(name.Text)])
	if base == nil {
		p.refuse(fault.SQLName, name.Span, "unknown window `"+name.Text+"`",
			"define it after HAVING: WINDOW w AS (PARTITION BY k ORDER BY ts)")
	}
	if w.PartitionBy != nil && base.PartitionBy != nil || w.OrderBy != nil && base.OrderBy != nil ||
		w.Preceding != nil && base.Preceding != nil {
		p.unsupportedAt(w.Span, "overriding a clause of a named window", "write this window out in full")
	}
	w.PartitionBy = append(w.PartitionBy, base.PartitionBy...)
	w.OrderBy = append(w.OrderBy, base.OrderBy...)
	w.Preceding = cmp.Or(w.Preceding, base.Preceding)
}

// repeatWindow is repeat for a window, which may be nil.
func (p *parser) repeatWindow(w *ast.Over) *ast.Over {
	if w == nil {
		return nil
	}
	clone := &ast.Over{Node: w.Node, PartitionBy: p.repeatAll(w.PartitionBy), Preceding: w.Preceding}
	for _, key := range w.OrderBy {
		key.Expr = p.repeat(key.Expr)
		clone.OrderBy = append(clone.OrderBy, key)
	}
	p.sql.windows.postpone(clone, p.sql.windows.bases[w])
	return clone
}
