// SPDX-License-Identifier: Apache-2.0

package messages

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

// skippedDirectories hold generated code, or programs that test the product.
var skippedDirectories = []string{".git", "bin", "gen", "node_modules", "testdata", "test", "bench", "tools", "conformance"}

var (
	searchFunction = regexp.MustCompile(`^(strings|bytes)\.(Contains|Has|Cut|Index|LastIndex|Split|Fields|Lines|EqualFold)` +
		`|^fmt\.Sscan|\.(MatchString|Find\w*String\w*)$`)
	messageOperand = regexp.MustCompile(`\.Error\(\)|\.(Message|Detail|Reason|Hint|TransientError)\b` +
		`|\b(out|outcome|Outcome|reply|response)\.[Tt]ext\b|^a\.text$`)
	messageField = regexp.MustCompile(`\.(Error\(\)|Message|Detail|Hint)$`)
)

func TestTree(t *testing.T) {
	allowed := readAllowed(t)
	tree := os.DirFS("../../..")
	files := 0
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains(skippedDirectories, entry.Name()) {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || entry.Name() == "released.go" {
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		files++
		if lines := textDecisions(t, name, source); len(lines) > allowed[name] {
			t.Errorf("%s: %d expressions decide by the text of a message, at lines %v, and %d may; use a code, "+
				"a fault.Cause or a field", name, len(lines), lines, allowed[name])
		}
		return nil
	})
	if err != nil || files == 0 {
		t.Fatalf("read %d files: %v", files, err)
	}
}

func TestTextDecisions(t *testing.T) {
	for expression, want := range map[string]bool{
		`strings.Contains(err.Error(), "busy")`:    true,
		`strings.HasSuffix(gap.Reason, rewritten)`: true,
		`strings.SplitSeq(out.Text, "\n")`:         true,
		`pattern.FindStringSubmatch(d.Message)`:    true,
		`fmt.Sscanf(reply.Text, "%d", &n)`:         true,
		`status.Detail == "waiting"`:               true,
		`status.Detail != operator.Silent`:         true,
		`status.Detail != ""`:                      false,
		`a.Message == b.Message`:                   false,
		`strings.Contains(path, "/")`:              false,
		`strings.TrimSuffix(err.Error(), code)`:    false,
	} {
		lines := textDecisions(t, "example.go", fmt.Appendf(nil, "package p\nvar _ = %s", expression))
		if (len(lines) > 0) != want {
			t.Errorf("%s: found at lines %v, want found=%t", expression, lines, want)
		}
	}
}

func readAllowed(t *testing.T) map[string]int {
	text, err := os.ReadFile("testdata/allowed.txt")
	require.NoError(t, err)
	counts := map[string]int{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 0 && fields[0] != "#" {
			counts[fields[0]], err = strconv.Atoi(fields[len(fields)-1])
			require.NoError(t, err)
		}
	}
	return counts
}

// textDecisions returns the lines of a Go file that search a message, or compare it with a fixed text.
func textDecisions(t *testing.T, name string, source []byte) (lines []int) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	for node := range ast.Preorder(file) {
		if searchesMessage(node) || comparesMessage(node) {
			lines = append(lines, positions.Position(node.Pos()).Line)
		}
	}
	return lines
}

func searchesMessage(node ast.Node) bool {
	call, ok := node.(*ast.CallExpr)
	return ok && len(call.Args) > 0 && searchFunction.MatchString(types.ExprString(call.Fun)) &&
		messageOperand.MatchString(types.ExprString(call.Args[0]))
}

func comparesMessage(node ast.Node) bool {
	e, ok := node.(*ast.BinaryExpr)
	if !ok || e.Op != token.EQL && e.Op != token.NEQ {
		return false
	}
	other := types.ExprString(e.Y)
	return messageField.MatchString(types.ExprString(e.X)) && other != `""` && other != "nil" && !messageField.MatchString(other)
}
