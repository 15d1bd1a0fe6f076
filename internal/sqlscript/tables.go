// SPDX-License-Identifier: Apache-2.0

package sqlscript

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/internal/scaffold"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// A Table stands for a quoted path.
type Table struct {
	*scaffold.Table
	Name string
	// Path is spelled as in the script.
	Path    string
	options readOptions
}

// OptionsKey returns a text that differs between tables that read the same file differently.
func (t *Table) OptionsKey() string { return t.options.csv.Key() }

func queryOf(s ast.Statement) *ast.Query {
	switch s := s.(type) {
	case *ast.QueryStatement:
		return s.Query
	case *ast.CreateView:
		return s.Query
	case *ast.Explain:
		return queryOf(s.Statement)
	}
	return nil
}

// pathsOf returns the operands of FROM that are quoted paths, in written order.
func pathsOf(s ast.Statement) (paths []*ast.FromItem) {
	if q := queryOf(s); q != nil {
		for _, item := range q.Tables() {
			if item.Path != nil {
				paths = append(paths, item)
			}
		}
	}
	slices.SortFunc(paths, func(a, b *ast.FromItem) int { return a.Path.Span.Offset - b.Path.Span.Offset })
	return paths
}

// findTable returns the table that reads a path with the given options, or nil.
func (p *Program) findTable(path string, o readOptions) *Table {
	for _, t := range p.Tables {
		if t.Path == path && t.OptionsKey() == o.csv.Key() && t.options.sampleBytes == o.sampleBytes {
			return t
		}
	}
	return nil
}

// inferTables sets Tables and FileRoot. As in DuckDB, a table has the name of its file, unless the script
// uses that for something else.
func (p *Program) inferTables() fault.Diagnostics {
	p.tableAt = map[*ast.FromItem]*Table{}
	taken := map[string]bool{}
	for _, name := range parse.Names(p.Original) {
		if name.Class != parse.ClassColumn {
			taken[p.spelling(name.Span)] = true
		}
	}
	for _, s := range p.script {
		for _, item := range pathsOf(s.Stmt) {
			path := item.Path
			options, errs := p.readOptionsOf(item.Call)
			if len(errs) > 0 {
				return errs
			}
			p.tableAt[item] = p.findTable(path.Value, options)
			if p.tableAt[item] != nil {
				continue
			}
			inferred, errs := p.infer(path, options)
			if len(errs) > 0 {
				return errs
			}
			t := &Table{Table: inferred, Name: scaffold.TableName(path.Value), Path: path.Value, options: options}
			for base, n := t.Name, 2; taken[t.Name]; n++ {
				t.Name = base + "_" + strconv.Itoa(n)
			}
			taken[t.Name] = true
			p.tableAt[item] = t
			p.Tables = append(p.Tables, t)
		}
	}
	return nil
}

func (p *Program) infer(path *ast.Text, o readOptions) (*scaffold.Table, fault.Diagnostics) {
	if strings.Contains(path.Value, "://") || path.Value == "-" || path.Value == "/dev/stdin" {
		return nil, reject(fault.SQLUnsupported, path.Span, "a quoted path that is not a local file is not supported",
			"declare the source, as in CREATE TABLE t (id BIGINT) FROM STDIN DECODE JSON")
	}
	absolute := p.absolute(path.Value)
	root := commonDirectory(p.options.Directory, absolute)
	if root != p.options.Directory && (p.options.Confined || p.namesOtherFiles()) {
		return nil, reject(fault.SQLName, path.Span, "the path is outside the file root "+p.options.Directory,
			"pass a --file-root that contains all files; relative paths start there")
	}
	p.FileRoot = commonDirectory(p.FileRoot, absolute)
	relative, _ := filepath.Rel(root, absolute) // both are absolute
	files, err := MatchingFiles(root, relative)
	if err != nil {
		return nil, reject(fault.SQLName, path.Span, fmt.Sprintf("cannot read '%s': %v", path.Value, err),
			"name a file, or a glob such as 'logs/**/*.json'; relative paths start at "+p.options.Directory)
	}
	t, err := scaffold.Infer(root, relative, files, o.sampleBytes, o.csv)
	if err != nil {
		return nil, reject(fault.SQLType, path.Span, "cannot infer the columns: "+err.Error(),
			"declare them, as in CREATE TABLE t (id BIGINT) FROM FILE '..' DECODE JSON")
	}
	return t, nil
}

// absolute returns an absolute form of a path or glob. It resolves links only if they lead out of the
// directory, so that a name such as current.log keeps its meaning.
func (p *Program) absolute(path string) string {
	if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(path, "~/") {
		path = home + path[1:]
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join(p.options.Directory, path)
	}
	path = filepath.Clean(path)
	literal := path
	for fileroot.IsGlob(literal) {
		literal = filepath.Dir(literal)
	}
	inside := func(name string) bool { return commonDirectory(p.options.Directory, name) == p.options.Directory }
	resolved, err := filepath.EvalSymlinks(literal)
	if err != nil || inside(resolved) && inside(literal) {
		return path
	}
	return filepath.Join(resolved, path[len(literal):])
}

// commonDirectory returns dir or the closest directory above it that contains path.
func commonDirectory(dir, path string) string {
	for ; ; dir = filepath.Dir(dir) {
		if relative, _ := filepath.Rel(dir, path); filepath.IsLocal(relative) {
			return dir
		}
	}
}

// namesOtherFiles reports whether the script may have paths whose meaning depends on the file root.
func (p *Program) namesOtherFiles() bool {
	return slices.ContainsFunc(p.script, func(s parse.Parsed) bool {
		connection, _ := ast.ConnectionOf(s.Stmt)
		return connection != nil && (connection.Form == ast.ClientFile || connection.Form == "")
	})
}

// MatchingFiles returns the regular files that a path or glob below root names, in order. Like a source,
// it leaves out links that lead out of root. It fails if no file remains.
func MatchingFiles(root, pattern string) (files []string, err error) {
	glob, err := fileroot.ParseGlob(pattern)
	if err != nil {
		return nil, err
	}
	realRoot, err := fileroot.Real(root)
	if err != nil {
		return nil, err
	}
	escapes := func(name string) bool {
		target, err := fileroot.Real(filepath.Join(root, name))
		return err != nil || commonDirectory(realRoot, target) != realRoot
	}
	problem := errors.New("no such file")
	list := func(dir string, _ fileroot.Glob) []fs.DirEntry {
		entries, _ := os.ReadDir(filepath.Join(root, dir)) // the source reports what it cannot list
		return entries
	}
	glob.Walk(root, list, func(name string) bool {
		switch info, err := os.Stat(filepath.Join(root, name)); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			problem = err
		case escapes(name):
			problem = errors.New("a link leads outside the file root " + root)
		case info.IsDir():
			problem = fmt.Errorf("%s is a directory", name)
		case !info.Mode().IsRegular():
			problem = fmt.Errorf("%s is not a regular file", name)
		default:
			files = append(files, name)
		}
		return true
	})
	if len(files) == 0 {
		return nil, problem
	}
	slices.Sort(files)
	return slices.Compact(files), nil
}

// neededColumns returns a test for the columns that the script may read, or nil if that could be any.
// The others are not decoded, so an odd value in one of them costs no row.
func (p *Program) neededColumns() func(string) bool {
	// Like SELECT *, a whole struct must not silently lack the members that the sample did not have.
	if p.usesWholeStructs && slices.ContainsFunc(p.Tables, (*Table).MayLackMembers) {
		return nil
	}
	for _, s := range p.script {
		if q := queryOf(s.Stmt); q != nil && readsUnnamed(q) {
			return nil
		}
	}
	words := map[string]bool{}
	for t := lex.First(p.Original, 0); t.Kind != lex.EOF; t = lex.After(p.Original, t) {
		words[strings.ToLower(t.Text)] = true
	}
	return func(column string) bool { return words[strings.ToLower(column)] }
}

// usesWholeStructs reports whether any view outputs, groups or aggregates a struct.
func usesWholeStructs(c catalog.Catalog) bool {
	var relays []ident.Name
	for view := range c.OfKind(ident.KindView) {
		relays = append(relays, view.DefName())
	}
	for aggregator := range c.OfKind(ident.KindAggregator) {
		inputs, _ := catalog.RelaysOf(aggregator)
		relays = append(relays, inputs...)
	}
	hasMembers := func(f ast.FieldDecl) bool { return f.Type.MemberCount() > 0 }
	return slices.ContainsFunc(relays, func(name ident.Name) bool {
		schema, ok := c.Find(ident.Ref{Kind: ident.KindSchema, Name: name}).(*ast.CreateSchema)
		return ok && slices.ContainsFunc(schema.Fields, hasMembers)
	})
}

// readsUnnamed reports whether the result of a query may depend on columns that it does not name.
func readsUnnamed(q *ast.Query) (reads bool) {
	tables := map[string]bool{}
	var bareNames []string
	ast.InspectSQL(q, func(node any) bool {
		switch node := node.(type) {
		case *ast.Star, *ast.Pivot, *ast.Unpivot, *ast.Over: // the other columns break the ties of a ranking
			reads = true
		case *ast.Join:
			reads = reads || node.Natural
		case *ast.FromItem:
			if node.Call != nil && node.Path == nil || node.Values != nil {
				break
			}
			reads = reads || node.Columns != nil
			tables[strings.ToLower(node.Alias.Text)] = true
			if node.Path != nil {
				stem, _, _ := strings.Cut(filepath.Base(node.Path.Value), ".")
				tables[strings.ToLower(stem)] = true
			}
		case *ast.SQLExpr:
			reads = reads || node.Kind == ast.SQLColumns || node.Kind == ast.SQLPosition
			if node.Kind == ast.SQLColumn && len(node.Names) == 1 {
				bareNames = append(bareNames, strings.ToLower(node.Names[0].Text))
			}
		}
		return !reads
	})
	// The name of a table stands for its whole row.
	return reads || slices.ContainsFunc(bareNames, func(name string) bool { return tables[name] })
}
