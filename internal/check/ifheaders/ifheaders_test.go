// SPDX-License-Identifier: Apache-2.0

package ifheaders

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestTree(t *testing.T) {
	older := readOlder(t)
	tree := os.DirFS("../../..")
	files := 0
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{".git", "bin", "gen", "node_modules", "testdata"}, entry.Name()) {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" {
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		files++
		if lines := hiddenActions(t, name, source); len(lines) > older[name] {
			t.Errorf("%s: %d headers hide an action, at lines %v, and %d may; give the action its own line",
				name, len(lines), lines, older[name])
		}
		return nil
	})
	if err != nil || files == 0 {
		t.Fatalf("read %d files: %v", files, err)
	}
}

func TestHiddenActions(t *testing.T) {
	for statement, hidden := range map[string]bool{
		"if err := f(); err != nil {}":     false,
		"if v, ok := m[k]; ok {}":          false,
		"if s.n++; s.n > 3 {}":             false,
		"if s.a[i] = f(); s.a[i].ok() {}":  false,
		"if s = f(); s.ok {}":              false,
		"switch n := f(); { case n > 0: }": false,
		"if s.owner = target; s.ready {}":  true,
		"if f(); ready {}":                 true,
		"if a {} else if n := f(); b {}":   true,
		"switch s.n++; kind { case 1: }":   true,
	} {
		lines := hiddenActions(t, "example.go", fmt.Appendf(nil, "package p\nfunc _() { %s }", statement))
		if (len(lines) > 0) != hidden {
			t.Errorf("%s: hidden at lines %v, want hidden=%t", statement, lines, hidden)
		}
	}
}

func readOlder(t *testing.T) map[string]int {
	text, err := os.ReadFile("testdata/older.txt")
	require.NoError(t, err)
	counts := map[string]int{}
	for line := range strings.Lines(string(text)) {
		name, count, _ := strings.Cut(strings.TrimSpace(line), " ")
		counts[name], _ = strconv.Atoi(count)
	}
	return counts
}

// hiddenActions returns the lines of a Go file on which a header has an action that it does not test.
func hiddenActions(t *testing.T, name string, source []byte) (lines []int) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	for node := range ast.Preorder(file) {
		action, conditions := header(node)
		if action != nil && !tests(conditions, action) {
			lines = append(lines, positions.Position(action.Pos()).Line)
		}
	}
	return lines
}

// header splits an if or switch statement. The action is nil if there is none, or for other nodes.
func header(node ast.Node) (action ast.Stmt, conditions []ast.Expr) {
	switch s := node.(type) {
	case *ast.IfStmt:
		return s.Init, []ast.Expr{s.Cond}
	case *ast.SwitchStmt:
		if s.Tag != nil {
			conditions = append(conditions, s.Tag)
		}
		for _, clause := range s.Body.List {
			conditions = append(conditions, clause.(*ast.CaseClause).List...)
		}
		return s.Init, conditions
	}
	return nil, nil
}

// tests reports whether a condition mentions something that the action assigns.
func tests(conditions []ast.Expr, action ast.Stmt) bool {
	assigned := map[string]bool{}
	switch s := action.(type) {
	case *ast.AssignStmt:
		for _, target := range s.Lhs {
			assigned[types.ExprString(target)] = true
		}
	case *ast.IncDecStmt:
		assigned[types.ExprString(s.X)] = true
	}
	for _, condition := range conditions {
		for node := range ast.Preorder(condition) {
			if e, ok := node.(ast.Expr); ok && assigned[types.ExprString(e)] {
				return true
			}
		}
	}
	return false
}
