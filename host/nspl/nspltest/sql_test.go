// SPDX-License-Identifier: Apache-2.0

package nspltest

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/test/kit/require"
)

func runSQL(t *testing.T, input string) string {
	var out strings.Builder
	for line := range strings.Lines(input) {
		stmt, errs := parse.Statement(line)
		if len(errs) > 0 {
			fmt.Fprintf(&out, "%s at %d: %s; %s\n", errs[0].Code, errs[0].Span.Offset, errs[0].Message, errs[0].Hint)
			continue
		}
		checkRoundTrip(t, stmt)
		fmt.Fprintln(&out, sqlTree(reflect.ValueOf(stmt)))
	}
	return out.String()
}

// sqlTree returns the fields of a tree that are set, with expressions in prefix notation.
func sqlTree(v reflect.Value) string {
	if v.IsZero() {
		return ""
	}
	switch x := v.Interface().(type) {
	case fault.Span, ast.Node, ast.SQLText, ast.Source, ast.Coding:
		return ""
	case ast.SQLExpr:
		return sqlExprTree(x)
	case types.Type:
		return x.String()
	}
	var parts []string
	switch v.Kind() {
	case reflect.Pointer:
		return sqlTree(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, sqlTree(v.Index(i)))
		}
		return strings.Join(parts, ", ")
	case reflect.Struct:
		for i := range v.NumField() {
			if text := sqlTree(v.Field(i)); text != "" {
				parts = append(parts, v.Type().Field(i).Name+":"+text)
			}
		}
		name, value, _ := strings.Cut(strings.Join(parts, " "), ":")
		if len(parts) == 1 && strings.Contains("Query Selects Items Expr Name Text Value", name) {
			return value
		}
		return "{" + strings.Join(parts, " ") + "}"
	}
	return fmt.Sprint(v.Interface())
}

func sqlExprTree(x ast.SQLExpr) string {
	switch x.Kind {
	case ast.SQLString:
		return strconv.Quote(x.Text)
	case ast.SQLNull, ast.SQLBool, ast.SQLNumber:
		return cmp.Or(x.Text, "null")
	case ast.SQLColumn:
		return strings.ReplaceAll(sqlTree(reflect.ValueOf(x.Names)), ", ", ".")
	default:
		text := x.Text + "(" + sqlTree(reflect.ValueOf(x.Args)) + ")"
		for _, part := range []any{x.Type, x.Distinct, x.Filter, x.Over} {
			if more := sqlTree(reflect.ValueOf(part)); more != "" {
				text += "<" + more + ">"
			}
		}
		return text
	}
}

func TestSQLLimits(t *testing.T) {
	const n = 100_000
	repeat := strings.Repeat
	for name, text := range map[string]string{
		"parentheses": "SELECT " + repeat("(", n),
		"signs":       "SELECT " + repeat("NOT - ", n),
		"subqueries":  repeat("SELECT * FROM (", n),
		"windows":     "FROM " + repeat("TUMBLE(", n),
		"types":       "SELECT a::" + repeat("ARRAY<", n),
		"chain":       "SELECT a" + repeat(" + a", n),
		"casts":       "SELECT a" + repeat("::INT", n),
		"list":        "SELECT a IN (1" + repeat(", 1", n),
		"joins":       "FROM t" + repeat(" JOIN t USING (k)", n),
		"unions":      "SELECT 1" + repeat(" UNION SELECT 1", n),
		"subjects":    "SELECT " + repeat("CASE ", 40) + "a" + repeat(" WHEN 1 THEN 1 WHEN 2 THEN 2 END", 40),
		"named window": "SELECT " + repeat("lag(a) OVER w, ", 1000) +
			"FROM t WINDOW w AS (ORDER BY a" + repeat(", a", 1000) + ")",
	} {
		_, errs := parse.Text(text)
		if len(errs) != 1 || errs[0].Code != fault.SQLLimit {
			t.Errorf("%s: got %v, want one %s", name, errs, fault.SQLLimit)
		}
	}
}

func TestStrayQuoteInSQLRevealsNoPassword(t *testing.T) {
	_, errs := parse.Text("SELECT f('a);\nCREATE USER u WITH PASSWORD 'hunter2';")
	if len(errs) == 0 || strings.Contains(errs[0].Message+errs[0].Hint, "hunter2") {
		t.Errorf("got %v", errs)
	}
}

// FuzzSQL checks that no SQL makes the parser panic, that a statement means the same when it is cut out
// of its script, and that it prints back.
func FuzzSQL(f *testing.F) {
	script, err := os.ReadFile("testdata/script/sql")
	require.NoError(f, err)
	for line := range strings.Lines(string(script)) {
		if first := lex.First(line, 0); first.InSQL() || first.IsWord("CREATE") {
			f.Add(line, len(line)/2)
		}
	}
	f.Fuzz(func(t *testing.T, src string, cursor int) {
		parse.Expected(src, cursor)
		list, errs := parse.Text(src)
		for _, d := range errs {
			checkSpan(t, src, d.Span)
		}
		for _, one := range list {
			alone := Parse[ast.Statement](t, src[one.Span.Offset:one.Span.End()])
			if len(alone) != 1 || print.Statement(alone[0]) != print.Statement(one.Stmt) {
				t.Fatalf("the statement at %v changes when it stands alone", one.Span)
			}
			checkRoundTrip(t, one.Stmt)
		}
	})
}
