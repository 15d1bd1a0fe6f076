// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// A Session has what the meaning of a statement depends on in PostgreSQL's dialect.
type Session struct {
	// Find returns the schema in which search_path finds a type or function with a lower-case name, or "".
	// FindInBody also searches the schema public.
	Find, FindInBody func(kind ident.Kind, name string) string
	// Schema is the one for new objects. It may be empty.
	Schema string
	// AcceptsForeignKeys makes all foreign keys NOT ENFORCED.
	AcceptsForeignKeys bool
}

// An Edit replaces a part of a text.
type Edit struct {
	Span fault.Span
	Text string
}

// ApplyEdits returns a text after some edits, which may repeat but not overlap. It reorders them.
func ApplyEdits(text string, edits []Edit) string {
	slices.SortFunc(edits, func(a, b Edit) int { return a.Span.Offset - b.Span.Offset })
	var b strings.Builder
	end := 0
	for _, e := range slices.Compact(edits) {
		b.WriteString(text[end:e.Span.Offset])
		b.WriteString(e.Text)
		end = e.Span.End()
	}
	return b.String() + text[end:]
}

// Expand returns the edits after which a statement or ast.TableCommand has the same meaning without its session.
// The parser and the control plane know no session, so they need that text. For example:
//
//	CREATE TABLE t (s status DEFAULT first(), c int REFERENCES c)
//	CREATE TABLE t (s public.status DEFAULT public.first(), c int REFERENCES c NOT ENFORCED)
//
// foreignKeys counts the keys that it has marked. After a syntax error, it returns the edits up to that.
func Expand(src string, session Session) (edits []Edit, foreignKeys int) {
	x := &expansion{Session: session, edits: map[int]Edit{}, foreignKeys: map[int]bool{}}
	p := newParser(src)
	p.expansion = x
	if _, defect := p.statement(); defect != nil {
		p = newParser(src)
		p.expansion, p.tok = x, lex.SQL(src, 0)
		p.attempt(func() { p.tableCommand() })
	}
	return slices.Collect(maps.Values(x.edits)), len(x.foreignKeys)
}

// An expansion is the state of Expand. Its maps are by offset, because a text can be parsed twice.
type expansion struct {
	Session
	edits       map[int]Edit
	foreignKeys map[int]bool
}

func (x *expansion) replace(span fault.Span, text string) { x.edits[span.Offset] = Edit{span, text} }

// qualify puts a schema before the current token, unless the schema is empty. It reports whether it has.
func (p *parser) qualify(schema string) bool {
	if schema == "" {
		return false
	}
	if !lex.IsWord(schema) || sqlReserved[strings.ToUpper(schema)] {
		schema = `"` + schema + `"`
	}
	p.expansion.replace(fault.Span{Offset: p.tok.Span.Offset}, schema+".")
	return true
}

// qualifyUse qualifies the name at the cursor if the session has an object of that name, and reports whether it has.
func (p *parser) qualifyUse(kind ident.Kind) bool {
	return p.atUnqualifiedName() && p.qualify(p.expansion.Find(kind, strings.ToLower(p.tok.Text)))
}

func (p *parser) atUnqualifiedName() bool {
	return p.expansion != nil && p.atSQLName() && !p.peek().IsSign(".")
}

// expandForeignKey adds NOT ENFORCED after the last token if the session implies it, and reports whether it has.
func (p *parser) expandForeignKey() bool {
	if p.expansion == nil || !p.expansion.AcceptsForeignKeys {
		return false
	}
	p.expansion.replace(fault.Span{Offset: p.end}, " NOT ENFORCED")
	p.expansion.foreignKeys[p.end] = true
	return true
}

// expandNoData removes the WITH NO DATA at the cursor, and reports whether it has. A dump creates each materialized
// view that way. PostgreSQL rejects queries until REFRESH, so none can tell that the view has rows before.
func (p *parser) expandNoData() bool {
	if p.expansion == nil {
		return false
	}
	start := p.tok.Span.Offset
	p.expect("WITH NO DATA")
	p.expansion.replace(p.spanFrom(start), "")
	return true
}

// existingName parses the name of a type or routine. Unlike that of a table, it loses the schema public here.
func (p *parser) existingName(kind ident.Kind) ast.Ident {
	p.qualifyUse(kind)
	return p.inlinedName(kind)
}

// newName parses the name and the labels of a new type or routine.
func (p *parser) newName(kind ident.Kind, head *ast.Create) {
	if p.atUnqualifiedName() {
		p.qualify(p.expansion.Schema)
	}
	head.Name = p.inlinedName(kind)
	if spelling := Spelling(p.src, head.Name); spelling != strings.ToLower(spelling) {
		head.Labels = ast.Labels{ast.LabelName: spelling}
	}
	head.Labels = head.Labels.With(p.optionalLabels())
}

func (p *parser) inlinedName(kind ident.Kind) ast.Ident {
	name := p.sqlObject(kind)
	name.Name = ident.Name(strings.TrimPrefix(string(name.Name), ast.PublicSchema+"."))
	return name
}
