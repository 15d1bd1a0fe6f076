// SPDX-License-Identifier: Apache-2.0

package switches

import (
	"go/ast"
	"go/parser"
	"go/token"
	gotypes "go/types"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/require"
)

var tree = os.DirFS("../../..")

func read(t *testing.T, name string) string {
	text, err := fs.ReadFile(tree, name)
	require.NoError(t, err)
	return string(text)
}

// families returns the qualified names of the operator kinds and of the scalar types.
func families(t *testing.T) [][]string {
	constants := func(file, qualifier, typeName string, member func(uint8) bool) (names []string) {
		declaration := regexp.MustCompile(`(\w+) +` + typeName + ` = (\d+)`)
		for _, m := range declaration.FindAllStringSubmatch(read(t, file), -1) {
			if number, _ := strconv.Atoi(m[2]); member(uint8(number)) {
				names = append(names, qualifier+m[1])
			}
		}
		return names
	}
	isOperator := func(n uint8) bool { return ident.Kind(n).Operator() }
	isScalar := func(n uint8) bool { return types.Of(types.Scalar(n)).IsScalar() }
	return [][]string{
		constants("host/kernel/ident/kind.go", "ident.", "Kind", isOperator),
		constants("host/kernel/types/scalar.go", "types.", "Scalar", isScalar),
	}
}

func TestTree(t *testing.T) {
	older := map[string]int{}
	for line := range strings.Lines(read(t, "internal/check/switches/testdata/older.txt")) {
		name, count, _ := strings.Cut(strings.TrimSpace(line), " ")
		older[name], _ = strconv.Atoi(count)
	}
	all := families(t)
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{".git", "bin", "gen", "node_modules", "testdata"}, entry.Name()) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		if found := omissions(t, read(t, name), all); len(found) > older[name] {
			t.Errorf("%s: %d switches are incomplete, and %d may be; add the cases, or a default with a comment:\n%s",
				name, len(found), older[name], strings.Join(found, "\n"))
		}
		return nil
	})
	require.NoError(t, err)
}

func TestOmissions(t *testing.T) {
	all := families(t)
	for clauses, omits := range map[string]bool{
		"case types.U8, types.Bool:":                               true,
		"case ident.KindWindow: ; case ident.KindEmitter:":         true,
		"case types.U8, types.Bool: ; default:":                    true,
		"case types.U8, types.Bool: ; default: panic(x)":           false,
		"case types.U8, types.Bool: ; default: // the rest is big": false,
		"case ident.KindDomain, ident.KindUser:":                   false,
		"case " + strings.Join(all[1], ", ") + ":":                 false,
	} {
		found := omissions(t, "package p\nfunc _() { switch x {\n"+clauses+"\n} }", all)
		if (len(found) > 0) != omits {
			t.Errorf("%s: found %q, want an omission: %t", clauses, found, omits)
		}
	}
}

// omissions describes each incomplete switch of a Go file.
func omissions(t *testing.T, source string, families [][]string) (found []string) {
	if !strings.Contains(source, "case types.") && !strings.Contains(source, "case ident.Kind") {
		return nil
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "", source, parser.SkipObjectResolution)
	require.NoError(t, err)
	for node := range ast.Preorder(file) {
		s, ok := node.(*ast.SwitchStmt)
		if !ok {
			continue
		}
		named := map[string]bool{}
		explained := false
		for _, statement := range s.Body.List {
			clause := statement.(*ast.CaseClause)
			for _, value := range clause.List {
				named[gotypes.ExprString(value)] = true
			}
			if clause.List == nil {
				rest := source[positions.Position(clause.Pos()).Offset:positions.Position(s.End()).Offset]
				explained = strings.Contains(rest, "// ") || strings.Contains(rest, "panic(")
			}
		}
		for _, family := range families {
			missing := slices.DeleteFunc(slices.Clone(family), func(name string) bool { return named[name] })
			if !explained && len(missing) > 0 && len(family)-len(missing) >= 2 {
				line := strconv.Itoa(positions.Position(s.Pos()).Line)
				found = append(found, "line "+line+" omits "+strings.Join(missing, ", "))
			}
		}
	}
	return found
}
