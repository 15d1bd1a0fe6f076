// SPDX-License-Identifier: Apache-2.0

package functions

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// check validates a program as one transaction.
func check(text string, options ...model.Option) (*model.Graph, fault.Diagnostics) {
	parsed, bad := parse.Text(text)
	if len(bad) > 0 {
		return nil, bad
	}
	var changes []ast.Statement
	for _, p := range parsed {
		changes = append(changes, p.Stmt)
	}
	c, bad := model.Check("d", nil, changes, options...)
	return c.Graph, bad
}

func function(name, signature, body string) string {
	return "CREATE UDF " + name + " WITH NSPL_1 ARGS " + signature + " CODE $$" + body + "$$;\n"
}

const junctionOver = `
CREATE SCHEMA input (n I64, m I64 OPTIONAL, s STRING OPTIONAL, secret I64 SENSITIVE);
CREATE RELAY src SCHEMA input UNBRANCHED;
CREATE SCHEMA output (v %s);
CREATE RELAY dst SCHEMA output UNBRANCHED;
CREATE JUNCTION j FROM src TO dst SET v = %s;`

// compile returns the plan of `SET v = value`, where v has the given type.
func compile(t testing.TB, functions, typ, value string, options ...model.Option) *construct.Plan {
	t.Helper()
	graph, bad := check(functions+fmt.Sprintf(junctionOver, typ, value), options...)
	if len(bad) > 0 {
		t.Fatalf("%s: %v", value, bad)
	}
	return graph.Node(ident.KindJunction, "j").Routes[0].Construct
}

// environment has a row for each n. secret is n too; m and s follow from it, and are null in every third row.
func environment(alloc memory.Allocator, ns ...int64) *expr.Env {
	n, m, s := array.NewInt64Builder(memory.DefaultAllocator), array.NewInt64Builder(memory.DefaultAllocator), array.NewStringBuilder(memory.DefaultAllocator)
	for i, v := range ns {
		if n.Append(v); i%3 == 2 {
			m.AppendNull()
			s.AppendNull()
		} else {
			m.Append(v)
			s.Append(fmt.Sprint("s", v))
		}
	}
	var counter byte
	env := &expr.Env{Rows: len(ns), Now: vtime.LogicalFromNS(42), Alloc: alloc, Scratch: expr.NewScratch(), Random: func(b []byte) {
		for i := range b {
			counter++
			b[i] = counter
		}
	}}
	first := n.NewArray()
	env.Columns[expr.RecordInput] = []arrow.Array{first, m.NewArray(), s.NewArray(), first}
	return env
}

// evaluate returns the value or the failure of each row, and checks that no memory leaks.
func evaluate(t *testing.T, plan *construct.Plan, ns ...int64) (rows []string) {
	t.Helper()
	alloc := memory.NewCheckedAllocator(memory.DefaultAllocator)
	defer alloc.AssertSize(t, 0)
	var out construct.Outcome
	defer out.Release()
	plan.Run(environment(alloc, ns...), &out)
	for i := range ns {
		rows = append(rows, out.Columns[0].ValueStr(i))
	}
	for _, f := range out.Failures {
		rows[f.Row] = f.Kind.String() + ": " + f.Reason
	}
	return rows
}

var library = function("ratio", "(a I64, b I64) RETURNS I64", "a / b + a") +
	function("filled", "(a I64 OPTIONAL) RETURNS I64", "coalesce(a, -1)") +
	function("ignores", "(a I64, b I64) RETURNS I64", "10 / b") +
	function("nested", "(a I64, b I64) RETURNS I64", "udf::ratio(a + 1, udf::ratio(b * 2, a + 7)) - b") +
	function("shout", "(s STRING) RETURNS STRING", "concat(upper(s), '!', s)") +
	function("same", "(s STRING) RETURNS BOOL", "s = s") +
	function("self", "(a I64) RETURNS I64", "a") +
	function("seven", "(a I64) RETURNS F32", "7") +
	function("pair", "(a I64) RETURNS ARRAY<I64, 2>", "[a, a + 1]") +
	function("total", "(v ARRAY<I64, 2>) RETURNS I64 OPTIONAL", "sum(v)") +
	function("clock", "(a I64) RETURNS DATETIME VOLATILE", "now()") +
	function("lower", "(a I64) RETURNS I64", "a - 1")

func TestCallsEqualWrittenOutExpressions(t *testing.T) {
	// req: C-115
	var ns []int64
	for n := range int64(150) {
		ns = append(ns, n%11-3)
	}
	for _, c := range [][3]string{
		{"I64", "udf::ratio(100, n)", "100 / n + 100"},
		{"I64", "UDF::Ratio(n * 3, n - 1)", "n * 3 / (n - 1) + n * 3"},
		{"I64 OPTIONAL", "udf::ratio(m + 1, n)", "IF m IS NULL THEN NULL ELSE (m + 1) / n + (m + 1) END"},
		{"I64 OPTIONAL", "udf::ignores(m, n)", "IF m IS NULL THEN NULL ELSE 10 / n END"},
		{"I64 OPTIONAL", "udf::ignores(NULL, n)", "nullif(n, n)"},
		{"I64", "udf::filled(m * 2) + udf::filled(NULL)", "coalesce(m * 2, -1) - 1"},
		{"I64", "IF n > 0 THEN udf::ratio(9 / n, n) ELSE 0 END", "IF n > 0 THEN 9 / n / n + 9 / n ELSE 0 END"},
		{"I64", "udf::nested(n * n, udf::self(n + 9))", "(n*n + 1) / ((n+9)*2 / (n*n + 7) + (n+9)*2) + (n*n + 1) - (n+9)"},
		{"I64", "udf::self(n + 1)", "n + 1"},
		{"I64 OPTIONAL", "udf::self(m)", "m"},
		{"F32 OPTIONAL", "udf::seven(m)", "IF m IS NULL THEN NULL ELSE 7 AS F32 END"},
		{"STRING OPTIONAL", "udf::shout(trim(s))", "IF s IS NULL THEN NULL ELSE concat(upper(s), '!', s) END"},
		{"ARRAY<I64, 2> OPTIONAL", "udf::pair(m - 1)", "[m - 1, m]"},
		{"I64 OPTIONAL", "udf::total(udf::pair(m))", "m + m + 1"},
		{"BOOL", "udf::same(uuid_v4())", "n = n"},
		{"DATETIME", "udf::clock(n)", "now()"},
		{"I64", "udf::lower(length(lower('AB')) AS I64)", "1"},
	} {
		got, want := evaluate(t, compile(t, library, c[0], c[1]), ns...), evaluate(t, compile(t, "", c[0], c[2]), ns...)
		if !slices.Equal(got, want) {
			t.Errorf("%s\n got %q\nwant %q", c[1], got[:11], want[:11])
		}
	}
}

func TestInvalidFunctions(t *testing.T) {
	doubling := function("f0", "(a I64) RETURNS I64", "a + a")
	for i := 1; i < 64; i++ {
		doubling += function(fmt.Sprint("f", i), "(a I64) RETURNS I64", fmt.Sprintf("udf::f%[1]d(udf::f%[1]d(a))", i-1))
	}
	const one = "(a I64) RETURNS I64"
	calls := func(value string) string { return library + fmt.Sprintf(junctionOver, "I64", value) }
	for _, c := range []struct{ text, code, at, message string }{
		{"CREATE UDF f WITH ROTO_0_11 ARGS (a I64) RETURNS I64 CODE 'a'", "udf.language", "ROTO_0_11", "NSPL_1 and WASM_1"},
		{"CREATE UDF f WITH nspl_2 ARGS (a I64) RETURNS I64 CODE 'a'", "udf.language", "nspl_2", "NSPL_1 and WASM_1"},
		{function("f", one, "a + )"), "syntax.unexpected", ")", "expected an expression"},
		{function("f", one, "a; a"), "syntax.unexpected", ";", ""},
		{function("f", one, strings.Repeat(" ", 64<<10)+"a"), "syntax.limit", "", "65537 bytes"},
		{function("f", "(a I8, b I8, c I8, d I8, e I8, f I8, g I8, h I8, i I8) RETURNS I8", "a"), "syntax.limit", "i", "8 arguments"},
		{function("f", "(a I64, A I64) RETURNS I64", "a"), "model.duplicate", "A", ""},
		{function("f", one, " a AS F64 "), "expr.type", "a AS F64", "RETURNS I64"},
		{function("f", "(a I64 OPTIONAL) RETURNS I64", "a"), "expr.type", "a", "may be null"},
		{function("f", one, "b"), "expr.field", "b", "no argument `b`"},
		{function("f", one, "input.a"), "expr.scope", "input.a", ""},
		{function("f", one, "leak_sensitive(a)"), "expr.place", "leak_sensitive(a)", ""},
		{function("f", "(a I64) RETURNS DATETIME", "now()"), "expr.place", "now()", "volatile"},
		{library + function("f", "(a I64) RETURNS DATETIME", "udf::clock(a)"), "expr.place", "udf::clock(a)", "volatile"},
		{function("f", one, "udf::f(a)"), "model.cycle", "f", "f -> f"},
		{function("f", one, "udf::g(a)") + function("g", one, "udf::f(a)"), "model.cycle", "f", "f -> g -> f"},
		{doubling, "syntax.limit", "f13", "65536 terms"},
		{strings.Replace(function("f", one, "a + 1"), ";", " TEST udf::f(1) = 2 TEST udf::f(2) = 4", 1), "udf.test", "udf::f(2) = 4", "udf::f(2) is 3"},
		{strings.Replace(function("f", one, "1 / a"), ";", " TEST udf::f(0) = 0", 1), "udf.test", "udf::f(0) = 0", "division_by_zero"},
		{strings.Replace(function("f", one, "a"), ";", " TEST udf::f(NULL) = 0", 1), "udf.test", "udf::f(NULL) = 0", "NULL"},
		{calls("udf::self(1.5)"), "expr.type", "1.5", "I64, not F64"},
		{calls("udf::self(n, n)"), "expr.arguments", "udf::self(n, n)", "takes 1 argument, not 2"},
		{calls("udf::slef(n)"), "resolve.unknown", "slef", ""},
		{calls("self(n)"), "expr.function", "self", ""},
		{calls("udf::self(m)"), "construct.nullable", "udf::self(m)", ""},
		{calls("udf::ignores(secret, n)"), "construct.sensitive", "udf::ignores(secret, n)", ""},
	} {
		_, bad := check(c.text)
		if len(bad) != 1 {
			t.Errorf("%.80s: %v", c.text[max(0, len(c.text)-80):], bad)
			continue
		}
		d := bad[0]
		if at := c.text[d.Span.Offset:d.Span.End()]; string(d.Code) != c.code || c.at != "" && at != c.at || !strings.Contains(d.Message, c.message) {
			t.Errorf("got %s at %.40q: %s; want %s at %q: %s", d.Code, at, d.Message, c.code, c.at, c.message)
		}
	}
}

func TestStateDependsOnlyOnStoredCalls(t *testing.T) {
	state := func(key, route string) model.Fingerprint {
		graph, bad := check(function("base", "(a I64) RETURNS I64", key) + function("key", "(a I64) RETURNS I64", "udf::base(a)") +
			function("route", "(a I64) RETURNS I64", route) + `CREATE SCHEMA s (n I64);
			CREATE RELAY a SCHEMA s UNBRANCHED; CREATE RELAY b SCHEMA s UNBRANCHED;
			CREATE DEDUPLICATOR d FROM a DEDUPLICATE ON udf::key(n) MAX TIME 1h TO b SET n = udf::route(n);`)
		if len(bad) > 0 {
			t.Fatal(bad)
		}
		return graph.Node(ident.KindDeduplicator, "d").State
	}
	if state("a", "a") == state("a + 1", "a") {
		t.Error("keys of another function are kept")
	}
	if state("a", "a") != state(" a -- comment", "a + 1") {
		t.Error("the keys are reset although they mean the same")
	}
}

func TestFunctionsOnANode(t *testing.T) {
	n := nodes.Start(t, nodes.Options{})
	s := n.Dial()
	s.CreateDomain("d")
	const body = "\n  c * 1.8 + 32.0 -- '$$'\n"
	s.Do("CREATE UDF zf WITH NSPL_1 ARGS (c F64) RETURNS F64 CODE $x$" + body + "$x$ TEST udf::zf(100.0) = 212.0;")
	s.Do(function("af", "(c F64) RETURNS BOOL", "udf::zf(c) > 90"))
	nodes.Contains(t, s.Refused("CREATE UDF no WITH NSPL_1 ARGS (c F64) RETURNS F64 CODE 'c' TEST udf::no(1) = 2;"), "udf.test")
	nodes.Contains(t, s.Refused("SHOW CREATE UDF no;"), "object.unknown")
	nodes.Contains(t, s.Refused("DROP UDF zf;"), "object.referenced", "UDF af")
	nodes.Contains(t, s.Do("SHOW CREATE UDF zf;").Text, body)
	nodes.Contains(t, s.Do("SHOW UDFS;").Text, "af", "zf")
	nodes.Contains(t, s.Do("DESCRIBE UDF zf;").Text, "NSPL_1", "udf::zf(c F64) -> F64", "referenced by: UDF af")

	// An export creates each function after those that it calls.
	dir := t.TempDir()
	_, exported := cli(t, dir, "--context", n.Data+"/context.json", "export", "--domain", "d")
	nodes.WriteFile(t, dir+"/d.nspl", []byte(strings.TrimSuffix(exported, "STOP;\n")))
	if code, output := cli(t, dir, "check", "d.nspl"); code != 0 {
		t.Fatalf("%s\n%s", output, exported)
	}
	nodes.WriteFile(t, dir+"/d.nspl", []byte(strings.Replace(exported, "> 90", "> 80", 1)))
	if code, output := cli(t, dir, "--context", n.Data+"/context.json", "apply", "d.nspl"); code != 0 {
		t.Fatal(output)
	}
	nodes.Contains(t, s.Do("SHOW CREATE UDF af;").Text, "> 80")
}

func TestFunctionsInEveryClause(t *testing.T) {
	dir, _ := run(t, function("half", "(a I64) RETURNS I64", "a / 2")+`
CREATE SCHEMA s (n I64);
CREATE RELAY a SCHEMA s UNBRANCHED;
CREATE RELAY b SCHEMA s UNBRANCHED;
CREATE RELAY c SCHEMA s UNBRANCHED;
CREATE INGESTOR reader FROM FILE 'in.ndjson' DECODE JSON FILTER WHERE udf::half(n) > 0 TO a;
CREATE DEDUPLICATOR once FROM a DEDUPLICATE ON udf::half(n) MAX TIME 1h TO b;
CREATE WINDOW PROCESSOR w FROM b WIDTH 2 MESSAGES STEP 2 MESSAGES TO c SET n = udf::half(SUM(udf::half(input.n * 8)));
CREATE EMITTER writer FROM c WHERE udf::half(n) > 0 TO FILE 'out.ndjson' ENCODE JSON SET n = udf::half(input.n);`,
		"{\"n\":1}\n{\"n\":2}\n{\"n\":3}\n{\"n\":4}\n")
	if got := lines(t, dir+"/out.ndjson"); !slices.Equal(got, []string{`{"n":6}`}) {
		t.Errorf("got %q", got)
	}
}
