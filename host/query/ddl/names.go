// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"cmp"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
)

// Names resolves the names that a session writes to those of objects.
type Names struct {
	Catalog catalog.Catalog
	// SearchPath is that setting, in which "$user" stands for User.
	SearchPath, User string
	// Temporary is the namespace of the session's temporary objects, or empty.
	Temporary string
}

// Path returns the namespaces in SearchPath that exist.
func (n Names) Path() (path []string) {
	for entry := range strings.SplitSeq(n.SearchPath, ",") {
		name := strings.Trim(entry, ` "`)
		if !strings.Contains(entry, `"`) {
			name = strings.ToLower(name)
		}
		if name == "$user" {
			name = n.User
		}
		if n.Catalog.HasNamespace(name) {
			path = append(path, name)
		}
	}
	return path
}

// qualified returns the object's name if a lower-case name has a schema, or dots of its own.
func (n Names) qualified(written string) (_ ident.Name, ok bool) {
	if !strings.Contains(written, ".") {
		return "", false
	}
	if n.exists(ident.Name(written)) {
		return ident.Name(written), true
	}
	if strings.Count(written, ".") > 1 {
		written = strings.TrimPrefix(written, string(n.Catalog.Domain)+".")
	}
	namespace, bare, _ := strings.Cut(written, ".")
	if namespace == "pg_temp" {
		namespace = n.Temporary
	}
	return ast.InNamespace(namespace, bare), true
}

func (n Names) exists(name ident.Name) bool {
	return n.Catalog.InputKind(name) != ident.KindNone || n.Catalog.Find(ident.Ref{Kind: ident.KindIndex, Name: name}) != nil
}

// Find returns the name of a table, view or index. If there is none, no object has the returned name.
func (n Names) Find(written string) ident.Name { return n.search(written, n.exists) }

// FindAll returns the result of Find for each mention.
func (n Names) FindAll(mentions []Mention) (names []ident.Name) {
	for _, m := range mentions {
		names = append(names, n.Find(m.written().Text))
	}
	return names
}

func (n Names) search(written string, exists func(ident.Name) bool) ident.Name {
	written = strings.ToLower(written)
	if name, ok := n.qualified(written); ok {
		return name
	}
	path := append([]string{n.Temporary}, n.Path()...)
	for _, namespace := range path {
		if name := ast.InNamespace(namespace, written); exists(name) {
			return name
		}
	}
	return ast.InNamespace(path[min(1, len(path)-1)], written)
}

// A TablePart is a column or UNIQUE constraint, by its position. Table is nil if none was found.
type TablePart struct {
	Table *ast.CreateTable
	Index int
}

// FindSequence returns the identity column whose sequence has a name.
func (n Names) FindSequence(written string) TablePart {
	return n.findPart(written, func(table *ast.CreateTable, add func(int, string)) {
		for i, column := range table.Columns {
			if column.Identity != nil {
				add(i, table.SequenceName(i))
			}
		}
	})
}

// FindUnique returns the UNIQUE constraint whose index has a name.
func (n Names) FindUnique(written string) TablePart {
	return n.findPart(written, func(table *ast.CreateTable, add func(int, string)) {
		for i, unique := range table.Uniques {
			add(i, table.UniqueName(unique))
		}
	})
}

// TakenIndexName returns the name of a new constraint of a table if another object in its schema has it, or "".
func (n Names) TakenIndexName(table *ast.CreateTable, added []ast.Unique) string {
	namespace, _ := n.Catalog.SplitName(table.DefName())
	for _, u := range added {
		written := namespace + "." + u.Name
		if other := n.FindUnique(written).Table; other != nil && other != table || n.exists(n.Find(written)) {
			return u.Name
		}
	}
	return ""
}

func (n Names) findPart(written string, list func(*ast.CreateTable, func(index int, name string))) TablePart {
	parts := map[ident.Name]TablePart{}
	for def := range n.Catalog.OfKind(ident.KindTable) {
		table := def.(*ast.CreateTable)
		namespace, _ := n.Catalog.SplitName(table.DefName())
		list(table, func(i int, name string) {
			parts[ast.InNamespace(namespace, strings.ToLower(name))] = TablePart{table, i}
		})
	}
	return parts[n.search(written, func(name ident.Name) bool { return parts[name].Table != nil || n.exists(name) })]
}

// New returns the name for a new table or view.
func (n Names) New(written ast.Ident, temporary bool) (ident.Name, error) {
	name, isQualified := n.qualified(string(written.Name))
	namespace, _, hasDot := strings.Cut(string(name), ".")
	isUsable := n.Catalog.HasNamespace(namespace) && !ast.BelongsToSession(namespace) || namespace == n.Temporary
	switch path := n.Path(); {
	case temporary && !isQualified:
		return ast.InNamespace(n.Temporary, string(written.Name)), nil
	case temporary && namespace != n.Temporary:
		return "", errorAt(written.Span, fault.SQLName, "a temporary object cannot be in another schema", "remove the schema")
	case hasDot && !n.exists(name) && !isUsable:
		return "", errorAt(written.Span, fault.QuerySchema, "there is no schema `"+namespace+"`", "")
	case isQualified:
		return name, nil
	case len(path) == 0:
		return "", errorAt(written.Span, fault.QuerySchema, "no schema in search_path exists", "")
	default:
		return ast.InNamespace(path[0], string(written.Name)), nil
	}
}

// beside returns the name for an index of a relation, or for that relation after RENAME TO.
func (n Names) beside(relation ident.Name, written ast.Ident) (ident.Name, error) {
	if strings.Contains(string(written.Name), ".") {
		return n.New(written, false)
	}
	namespace, _ := n.Catalog.SplitName(relation)
	return ast.InNamespace(namespace, string(written.Name)), nil
}

// Qualify returns the text of a statement about a table, view or index with the names that the control
// plane knows. It returns any other text unchanged.
func (n Names) Qualify(stmt ast.Statement, text string, temporary bool) (string, error) {
	q := qualifier{Names: n, text: text}
	switch stmt := stmt.(type) {
	case *ast.CreateTable:
		name, err := n.New(stmt.Name, temporary)
		if err != nil && !stmt.Writable && !temporary && strings.Contains(string(stmt.DefName()), ".") {
			return text, nil // it may be named after a topic
		}
		q.replace(stmt.Name, name, err)
		q.label(stmt, name)
	case *ast.CreateView:
		name, err := n.New(stmt.Name, temporary)
		q.replace(stmt.Name, name, err)
		q.label(stmt, name)
		ast.VisitTables(stmt.Query, stmt.Query.With, q.input)
	case *ast.CreateIndex:
		relation := q.find(stmt.Relation)
		if !stmt.Unnamed {
			name, err := n.beside(relation, stmt.Name)
			q.replace(stmt.Name, name, err)
			q.label(stmt, name)
		}
	case *ast.Alter:
		if ast.InSchema(stmt.Kind) {
			q.alter(stmt)
		}
	case *ast.Drop:
		for _, name := range stmt.Names() {
			if ast.InSchema(stmt.Kind) {
				q.findExact(name)
			}
		}
	case *ast.GrantPrivileges:
		for _, name := range stmt.Names {
			if stmt.NamesRelations() {
				q.findExact(name)
			}
		}
	}
	return parse.ApplyEdits(text, q.edits), q.err
}

// QualifyReport is Qualify for a report about a table, view or index. It leaves a name that Find cannot resolve.
func (n Names) QualifyReport(stmt ast.Statement, text string) string {
	var subject ast.Ident
	kind := ident.KindView
	switch stmt := stmt.(type) {
	case *ast.Describe:
		subject, kind = stmt.Name, stmt.Kind
	case *ast.ShowCreate:
		subject, kind = stmt.Name, stmt.Kind
	case *ast.DescribeColumns:
		subject = stmt.Name
	case *ast.ExplainView:
		subject = stmt.Name
	}
	q := qualifier{Names: n, text: text}
	if !ast.InSchema(kind) || !n.exists(q.find(subject)) {
		return text
	}
	return parse.ApplyEdits(text, q.edits)
}

// qualifier collects the edits and the first error of Names.Qualify.
type qualifier struct {
	Names
	text  string
	edits []parse.Edit
	err   error
}

func (q *qualifier) find(written ast.Ident) ident.Name {
	name := q.Find(string(written.Name))
	q.replace(written, name, nil)
	return name
}

// input qualifies an operand of FROM in a view. hidden is as in ast.VisitTables.
func (q *qualifier) input(item *ast.FromItem, hidden bool) {
	if hidden && !q.hasSpelling(item.Name.Text) {
		return
	}
	written := ident.Name(strings.ToLower(item.Name.Text))
	name := q.Find(string(written))
	if written == "" || !hidden && (name == written || name == ast.NameIn(q.Catalog.Domain, written)) {
		return
	}
	namespace, bare := q.Catalog.SplitName(name)
	if spelling := ast.LastPart(item.Name.Text); strings.ToLower(spelling) == bare {
		bare = spelling // by which the query qualifies columns
	}
	q.edits = append(q.edits, parse.Edit{Span: item.Name.Span, Text: print.SQLName(namespace) + "." + print.SQLName(bare)})
}

// findExact is find for the object that a statement changes.
func (q *qualifier) findExact(written ast.Ident) ident.Name {
	name := q.find(written)
	q.err = cmp.Or(q.err, q.CheckSpelling(q.text, written, name))
	return name
}

func (q *qualifier) alter(stmt *ast.Alter) {
	subject := q.findExact(stmt.Name)
	for _, op := range stmt.Ops {
		if op.Verb == ast.RenameTo {
			name, err := q.beside(subject, op.Value.(ast.Ident))
			q.replace(op.Value.(ast.Ident), name, err)
			q.relabel(q.object(subject), op)
		}
	}
}

func (q *qualifier) replace(written ast.Ident, name ident.Name, err error) {
	q.err = cmp.Or(q.err, err)
	if written.Name != "" && name != written.Name && name != ast.NameIn(q.Catalog.Domain, written.Name) {
		namespace, bare := q.Catalog.SplitName(name)
		q.edits = append(q.edits, parse.Edit{Span: written.Span, Text: print.SQLName(namespace) + "." + print.SQLName(bare)})
	}
}

// QualifiedName returns the name of a type or routine with its schema, as a statement can write it.
func QualifiedName(name ident.Name) string {
	namespace, bare, hasSchema := strings.Cut(string(name), ".")
	if !hasSchema {
		namespace, bare = ast.PublicSchema, namespace
	}
	return print.SQLName(namespace) + "." + print.SQLName(bare)
}

// SchemaOf returns the first namespace of the path that has a type or routine with a name, or "".
func (n Names) SchemaOf(kind ident.Kind, name string) string {
	for _, namespace := range n.Path() {
		def := n.Catalog.Find(ident.Ref{Kind: kind, Name: ast.InNamespace(namespace, name)})
		if def != nil && !model.IsUncommittedElsewhere(def, n.Temporary) {
			return namespace
		}
	}
	return ""
}

// Quote returns the name of an object as a statement can write it.
func Quote(name ident.Name) string { return `"` + string(name) + `"` }

func errorAt(span fault.Span, code fault.Code, message, hint string) *query.Error {
	return &query.Error{Diagnostics: fault.Diagnostics{fault.At(fault.StageResolve, code, span, message, hint)}}
}

func nameError(span fault.Span, cause fault.Cause, message, hint string) error {
	err := errorAt(span, fault.SQLName, message, hint)
	err.Diagnostics[0].Cause = cause
	return err
}

// UnknownRelation returns the error for a name that Find cannot resolve.
func UnknownRelation(written string, span fault.Span) error {
	return nameError(span, fault.UnknownTable, "there is no table or view `"+written+"`",
		"check search_path; SHOW TABLES lists the committed tables")
}
