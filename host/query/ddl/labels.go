// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// Objects have lower-case names, and their constraints and sequences derive theirs from the table. Where
// PostgreSQL would have another name, a label records it.

// NameLabel returns the label for a name as parse.Spelling returns it. It is empty without capitals.
func NameLabel(spelling string) ast.Labels {
	if spelling == strings.ToLower(spelling) {
		spelling = ""
	}
	return ast.Labels{ast.LabelName: spelling}
}

// object returns the table, view or index with a name, or nil.
func (n Names) object(name ident.Name) ast.Definition {
	return cmp.Or(n.Catalog.Relation(name), n.Catalog.Find(ident.Ref{Kind: ident.KindIndex, Name: name}))
}

// hasSpelling reports whether Find resolves a name to a table or view that was created in that spelling.
func (n Names) hasSpelling(written string) bool {
	def := n.Catalog.Relation(n.Find(written))
	return def != nil && ast.LastPart(def.Head().SpelledName()) == written
}

// CheckSpelling fails if a name in a text has resolved to an object that PostgreSQL would not find by it.
func (n Names) CheckSpelling(text string, written ast.Ident, resolved ident.Name) error {
	source := text[written.Span.Offset:written.Span.End()]
	if end := max(strings.LastIndex(source, `".`), strings.LastIndex(source, `" .`)); end >= 0 {
		if err := checkSchemaCase(source[strings.LastIndexByte(source[:end], '"')+1:end], written.Span); err != nil {
			return err
		}
	}
	def := n.object(resolved)
	if def == nil {
		return nil
	}
	_, bare := n.Catalog.SplitName(resolved)
	actual := def.Head().SpelledName()
	actual = actual[len(actual)-len(bare):]
	spelling := parse.Spelling(text, written)
	if spelling == actual || spelling == ast.LastPart(actual) {
		return nil
	}
	return errorAt(written.Span, fault.SQLUnsupported,
		fmt.Sprintf("the name %q cannot be told from that of %s %s", spelling, def.DefKind(), def.Head().SpelledName()),
		fmt.Sprintf("write %q for that object, or choose a name that differs in more than case and quotes", actual))
}

// CheckSchemaName fails if a statement creates or drops a schema by a quoted name with capitals.
func CheckSchemaName(stmt ast.Statement, text string) error {
	kind, names := ast.SubjectsOf(stmt)
	if _, drops := stmt.(*ast.Drop); kind != ident.KindSchema || !drops && ast.NamespaceOf(stmt) == "" {
		return nil
	}
	return checkSchemaCase(parse.Spelling(text, names[0]), names[0].Span)
}

func checkSchemaCase(spelling string, span fault.Span) error {
	if spelling == strings.ToLower(spelling) {
		return nil
	}
	return errorAt(span, fault.SQLUnsupported, "capitals in the quoted name of a schema are not supported",
		"write it in lower case, or without quotes")
}

// freePartNames returns labels that number the derived names of a new table, where a renamed one has kept them.
func (n Names) freePartNames(table *ast.CreateTable) ast.Labels {
	namespace, _ := n.Catalog.SplitName(table.DefName())
	isTaken := func(name string) bool {
		for ref := range n.Catalog.TablesDeriving(name) {
			other, _ := n.Catalog.SplitName(ref.Name)
			if other == namespace && n.Catalog.Find(ref).Head().Labels != nil {
				return true
			}
		}
		return false
	}
	labels := ast.Labels{}
	for key, stem := range table.DerivedNames() {
		for i := 1; isTaken(cmp.Or(labels[key], stem)); i++ {
			labels[key] = stem + strconv.Itoa(i)
		}
	}
	return labels
}

// label adds the labels of a new object, unless its statement has some. A replaced view keeps its own.
func (q *qualifier) label(def ast.Definition, name ident.Name) {
	head := def.Head()
	if head.Labels != nil {
		return
	}
	q.err = cmp.Or(q.err, q.CheckSpelling(q.text, head.Name, name))
	labels := head.Labels.With(NameLabel(parse.Spelling(q.text, head.Name)))
	if old := q.object(name); old != nil {
		labels = old.Head().Labels
	} else if table, ok := def.(*ast.CreateTable); ok {
		named := *table
		named.Name.Name, named.Labels = name, labels
		labels = labels.With(q.freePartNames(&named))
	}
	q.edits = append(q.edits, parse.Edit{Span: fault.Span{Offset: head.Name.Span.End()}, Text: print.LabelsClause(labels)})
}

// relabel adds an operation before RENAME TO, which records the new spelling and keeps the derived names.
func (q *qualifier) relabel(def ast.Definition, rename ast.AlterOp) {
	changes := NameLabel(parse.Spelling(q.text, rename.Value.(ast.Ident)))
	if table := ast.AsWritableTable(def); table != nil {
		maps.Copy(changes, table.DerivedNames())
	}
	if def != nil && !maps.Equal(def.Head().Labels.With(changes), def.Head().Labels) {
		operation := " SET" + print.LabelsClause(changes) + ", "
		q.edits = append(q.edits, parse.Edit{Span: fault.Span{Offset: rename.Span.Offset}, Text: operation})
	}
}

// Comment returns the statement that stores a comment.
func (n Names) Comment(c *ast.Comment) (*ast.Alter, error) {
	if ast.IsInlined(c.Kind) {
		ops := []ast.AlterOp{{Verb: ast.SetLabels, Value: ast.Labels{ast.LabelComment: c.Text}}}
		return &ast.Alter{Kind: c.Kind, Name: c.Name, Ops: ops}, nil
	}
	def, key := n.object(n.Find(string(c.Name.Name))), ast.LabelComment
	if def == nil {
		return nil, UnknownRelation(string(c.Name.Name), c.Name.Span)
	}
	if c.Column.Text != "" {
		isNamed := func(f ast.FieldDecl) bool { return cmp.Or(f.ExternalName, string(f.Name.Name)) == c.Column.Text }
		if !slices.ContainsFunc(n.Catalog.RelayFields(def.DefName()), isNamed) {
			return nil, errUnknownColumn(c.Column)
		}
		key = ast.LabelColumnComment + c.Column.Text
	}
	return &ast.Alter{
		Kind: def.DefKind(), Name: ast.Ident{Name: def.DefName()},
		Ops: []ast.AlterOp{{Verb: ast.SetLabels, Value: ast.Labels{key: c.Text}}},
	}, nil
}
