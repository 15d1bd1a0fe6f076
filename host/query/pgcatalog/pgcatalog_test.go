// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/pgtypes"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

type settings map[string]string

func (s settings) Get(name string) (string, error) {
	if setting, ok := s[name]; ok {
		return setting, nil
	}
	return "", query.NewError(fault.QuerySetting, "no such setting", "")
}

func (s settings) Set(name, setting string, _ bool) error {
	s[name] = setting
	return nil
}

func (s settings) Names() []string { return slices.Sorted(maps.Keys(s)) }

// sessionWith returns a session whose database has the tables t0, t1 and so on, of ten columns each.
func sessionWith(tables int) Session {
	var columns []Column
	for i := range 10 {
		columns = append(columns, Column{Name: fmt.Sprint("c", i), Type: types.Of(types.I64), Default: "0"})
	}
	d := &Definitions{
		Databases: []string{"shop"},
		Enums:     []*ast.CreateType{{Create: ast.Create{Name: ast.Ident{Name: "level"}}, Values: []string{"low"}}},
		Functions: []Function{{Name: "f", Language: "wasm", Results: columns, ReturnsTable: true}},
		Relations: []Relation{{Name: "v", Kind: MaterializedView, Columns: columns, Query: "TABLE t0", Reads: []string{"t0"}}},
	}
	for i := range tables {
		d.Relations = append(d.Relations, Relation{Name: fmt.Sprint("t", i), Kind: Table, Columns: columns, Key: []int{1, 0}})
	}
	return Session{
		User: "ann", Database: "shop", Settings: settings{"server_version": "15.0"}, AllowsEffects: true,
		Definitions: func(context.Context) (*Definitions, error) { return d, nil },
		Activity:    func(context.Context) ([]activity.Status, error) { return []activity.Status{{ProcessID: 1}}, nil },
		List: func(context.Context, describe.Listing) ([]describe.Summary, error) {
			return []describe.Summary{{Name: "v"}}, nil
		},
		LastValue: func(context.Context, string) (int64, bool, error) { return 7, true, nil },
		RestorePoints: func(context.Context, bool) ([]RestorePoint, error) {
			return []RestorePoint{{Listed: restorepoint.Listed{RestorePoint: &registry.RestorePoint{Name: "p"}}}}, nil
		},
	}
}

// system implements the methods of exec.System that a query of the catalog uses.
type system struct {
	exec.System
	session Session
}

func (system) IsPaced() bool                                  { return false }
func (system) Relation(name ident.Name) *sqlapi.Relation      { return Describe(string(name)) }
func (system) Function(name string) []*sqlapi.CatalogFunction { return FindFunction(name) }
func (s system) Open(ctx context.Context) exec.Catalog        { return NewReader(ctx, s.session) }

func prepare(session Session, text string) (*exec.Plan, error) {
	stmt, faults := parse.Statement(text)
	if len(faults) > 0 {
		return nil, &query.Error{Diagnostics: faults}
	}
	q, ok := stmt.(*ast.QueryStatement)
	if !ok {
		return nil, errors.New("the statement is not a query")
	}
	return (&exec.Executor{MemoryLimit: session.MemoryLimit}).Prepare(nil, q.Query, exec.Options{
		Postgres: true, Dialect: sqlapi.Dialect{Postgres: true}, OnlyCatalog: true, System: system{session: session},
		UnrolledRounds: 4,
	})
}

// run returns the rows in the text format, with "|" between the values.
func run(ctx context.Context, session Session, text string, arguments ...string) (string, error) {
	plan, err := prepare(session, text)
	if err != nil {
		return "", err
	}
	values := make(query.Arguments, len(arguments))
	for i, argument := range arguments {
		declared := plan.Parameters()[i].Type
		values[i], err = pgtypes.Style{}.ParseText(declared, pgtypes.OID(declared), argument)
		if err != nil {
			return "", err
		}
	}
	rows, err := plan.Run(nil, values)
	if err != nil {
		return "", err
	}
	defer rows.Close()
	var lines []string
	for {
		batch, err := rows.Next(ctx)
		if err == io.EOF {
			return strings.Join(lines, "\n"), nil
		} else if err != nil {
			return "", err
		}
		for r := range int(batch.NumRows()) {
			cells := slices.Repeat([]string{"NULL"}, len(plan.Columns()))
			for i, c := range plan.Columns() {
				if batch.Column(i).IsValid(r) {
					cells[i] = string(pgtypes.NewEncoder(c.Type, pgtypes.ColumnOID(c), pgtypes.Text)(nil, batch.Column(i), r))
				}
			}
			lines = append(lines, strings.Join(cells, "|"))
		}
	}
}

func mustRun(t *testing.T, session Session, text string, arguments ...string) string {
	t.Helper()
	rows, err := run(t.Context(), session, text, arguments...)
	require.NoError(t, err)
	return rows
}

func codeOf(err error) fault.Code {
	if failure, ok := errors.AsType[*query.Error](err); ok {
		return failure.Diagnostics[0].Code
	}
	return ""
}

func describeColumns(columns []query.Column) string {
	nameAndType := func(c query.Column) string { return fmt.Sprint(c.Name, ":", pgtypes.ColumnOID(c)) }
	return strings.Join(mapSlice(columns, nameAndType), " ")
}

// A countingContext is cancelled after a number of checks, which measures work without a clock.
type countingContext struct {
	context.Context
	cancel    func()
	remaining int
}

func cancelAfter(checks int) context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	return &countingContext{ctx, cancel, checks}
}

func (c *countingContext) Err() error {
	c.remaining--
	if c.remaining < 0 {
		c.cancel()
	}
	return c.Context.Err()
}

func TestParametersTakeTheTypeOfTheirContext(t *testing.T) {
	const text = "SELECT $1, $2, attname FROM pg_attribute WHERE attrelid = $3::regclass AND attnum > $1 " +
		"AND atttypid = ANY($4) ORDER BY attnum LIMIT $5"
	s, err := prepare(sessionWith(1), text)
	require.NoError(t, err)
	require.Equal(t, describeColumns(s.Parameters()), ":21 :25 :25 :1028 :20")
	require.Equal(t, mustRun(t, sessionWith(1), text, "3", "'; --", "public.t0", "{20}", "1"), "3|'; --|c3")
}

// Programs of release 0.6 get these codes. PostgreSQL has others.
func TestCodesOfReleasedErrors(t *testing.T) {
	check := func(want fault.Code, text string, arguments ...string) {
		t.Helper()
		_, err := run(t.Context(), sessionWith(1), text, arguments...)
		require.Equal(t, codeOf(err), want)
	}
	check(fault.QueryOption, "SELECT 1 FROM pg_class WHERE relname ~ '('")
	check(fault.QueryOption, "SELECT 1 FROM pg_class WHERE relname !~* $1", "[")
	check(fault.QueryOption, "SELECT 1 FROM pg_class LIMIT -1")
	check(fault.SQLUnsupported, "SELECT relname::text::xml FROM pg_class")
}

func TestSettingsNeedNoDefinitions(t *testing.T) {
	session := sessionWith(0)
	session.Definitions = nil
	rows := mustRun(t, session,
		"SELECT version(), current_setting('a', true), set_config('a', 'b', false), current_setting('a')")
	require.Equal(t, rows, "PostgreSQL 15.0 (Nervix)|NULL|b|b")
}

func TestEveryRelationCanBeRead(t *testing.T) {
	session := sessionWith(1)
	definitions, _ := session.Definitions(t.Context())
	column := &definitions.Relations[1].Columns[0]
	column.Identity, column.Sequence = &ast.Identity{Start: 1, Increment: 1}, "t0_c0_seq"
	serial := &definitions.Relations[1].Columns[1]
	serial.Identity, serial.Sequence = &ast.Identity{Serial: true, Start: 1, Increment: 1}, "t0_c1_seq"
	definitions.Relations[1].Labels = ast.Labels{ast.LabelComment: "the first table"}
	rules := ident.LoginRules{Defaults: []ident.Default{{Name: "lock_timeout", Value: "1s"}}}
	definitions.Roles = append(definitions.Roles, Role{Name: "bob", MemberOf: []ident.Name{"ann"}, LoginRules: rules})
	definitions.Grants = func(on ident.Securable) []ident.Grant {
		return []ident.Grant{{Securable: on, Role: "bob", Privileges: ident.Select}}
	}
	filled, c := 0, (&Reader{ctx: t.Context(), session: session}).catalog()
	for _, r := range systemRelations() {
		if mustRun(t, session, "TABLE "+r.schema+"."+r.name) != "" {
			filled++
			rowGenerators[r.name](c, func(values columns) {
				for name := range values {
					if _, found := r.positions[name]; !found {
						t.Errorf("%s has no column %s", r.name, name)
					}
				}
			})
		}
	}
	require.Equal(t, filled, len(rowGenerators))
}

// Each function gets nulls, empty values and extremes in all combinations.
func TestFunctionsSurviveEdgeCases(t *testing.T) {
	samples := map[string][]string{
		"int4": {"0", "-2147483648", "2147483647"}, "int8": {"0", "-1"}, "float8": {"0"}, "bool": {"true"},
		"oid": {"0", "'t0_pkey'::regclass", "'f'::regproc"}, "regclass": {"0", "'v'"}, "text": {"''", "'%s'"}, "any": {"user"},
	}
	session := sessionWith(1)
	var try func(name string, parameters, args []string)
	try = func(name string, parameters, args []string) {
		text := fmt.Sprintf("SELECT pg_catalog.%s(%s)", name, strings.Join(args, ", "))
		if _, err := run(t.Context(), session, text); codeOf(err) == fault.QueryInternal {
			t.Errorf("%s: %v", text, err)
		}
		if len(parameters) > 0 {
			for _, sample := range append(samples[parameters[0]], "NULL") {
				try(name, parameters[1:], append(args, sample))
			}
		}
	}
	for name, overloads := range functions().byName {
		for _, f := range overloads {
			try(name, f.Parameters, nil)
		}
	}
}

// A function with an effect runs once for each row that reaches it, whether or not its result is read.
func TestEffectsFollowTheRows(t *testing.T) {
	const set = "set_config('a', current_setting('a') || n, false)"
	for text, want := range map[string]string{
		"SELECT " + set + " FROM generate_series(1, 3) n":                             "123",
		"SELECT n FROM generate_series(1, 3) n WHERE " + set + " <> '' LIMIT 1":       "1",
		"SELECT CASE WHEN n = 2 THEN " + set + " END FROM generate_series(1, 3) n":    "2",
		"SELECT count(*) FROM (SELECT " + set + " FROM generate_series(1, 2) n) t":    "12",
		"WITH t AS (SELECT " + set + " FROM generate_series(7, 7) n) SELECT 1 FROM t": "7",
		"SELECT 1 FROM set_config('a', 'b', false)":                                   "b",
	} {
		session := sessionWith(0)
		session.Settings = settings{"a": ""}
		mustRun(t, session, text)
		if got, _ := session.Settings.Get("a"); got != want {
			t.Errorf("%s: the setting is %q, want %q", text, got, want)
		}
	}
}

func TestLongRecursionFailsOnlyIfCorrelated(t *testing.T) {
	const text = "SELECT (WITH RECURSIVE r(n) AS (SELECT %s UNION ALL SELECT n + 1 FROM r WHERE n < %d) SELECT max(n) FROM r) " +
		"FROM (VALUES (1)) v(one)"
	require.Equal(t, mustRun(t, sessionWith(0), fmt.Sprintf(text, "1", 100)), "100")
	require.Equal(t, mustRun(t, sessionWith(0), fmt.Sprintf(text, "one", 4)), "4")
	_, err := run(t.Context(), sessionWith(0), fmt.Sprintf(text, "one", 5))
	require.Equal(t, codeOf(err), fault.EvaluationFailed)
}

func TestOIDsDoNotDependOnOtherObjects(t *testing.T) {
	const text = "SELECT 't0'::regclass::int4, 't0_pkey'::regclass::int4"
	require.Equal(t, mustRun(t, sessionWith(1), text), mustRun(t, sessionWith(50), text))

	c := (&Reader{ctx: t.Context(), session: sessionWith(0)}).catalog()
	first := c.add(classObject, publicSchema, "a", 0)
	delete(c.byKey, first.objectKey) // so that the same hash comes again
	if c.add(classObject, publicSchema, "a", 0).oid == first.oid {
		t.Error("two objects have the same OID")
	}
}

// columnsQuery is quadratic without hash joins, reordering or cached subqueries.
const columnsQuery = `SELECT count(*) FROM pg_index i, pg_attribute a, pg_class c
	WHERE a.attrelid = c.oid AND i.indrelid = c.oid AND c.oid IN (SELECT conrelid FROM pg_constraint)
	AND EXISTS (SELECT FROM pg_attribute k WHERE k.attrelid = i.indexrelid AND k.attname = a.attname)`

func TestWorkGrowsLinearly(t *testing.T) {
	rows, err := run(cancelAfter(300*1000), sessionWith(1000), columnsQuery)
	require.NoError(t, err)
	require.Equal(t, rows, "2000")
}

func TestCancellation(t *testing.T) {
	_, err := run(cancelAfter(100), sessionWith(0),
		"SELECT FROM pg_attribute a, pg_attribute b, pg_attribute c, pg_attribute d OFFSET 1000000000000")
	require.Equal(t, err, context.Canceled)
}

func TestRelationIsLimited(t *testing.T) {
	session := sessionWith(100)
	session.MemoryLimit = 100 << 10
	_, err := run(t.Context(), session, "SELECT count(*) FROM pg_attribute")
	require.Equal(t, codeOf(err), fault.QueryMemory)
}

func sampleQueries(t testing.TB) []string {
	script, err := os.ReadFile("testdata/queries")
	require.NoError(t, err)
	return mapSlice(strings.Split(string(script), "\nquery\n")[1:], func(entry string) string {
		text, _, _ := strings.Cut(entry, "\n----")
		return text
	})
}

// checkAnyText requires a result or a proper error from the parser, the compiler and the executor.
func checkAnyText(t *testing.T, text string) {
	if strings.Contains(strings.ToLower(text), "pg_sleep") {
		return
	}
	session := sessionWith(1)
	session.MemoryLimit = 4 << 20
	_, err := run(cancelAfter(2000), session, text)
	failure, ok := errors.AsType[*query.Error](err)
	if ok && (codeOf(err) == fault.QueryInternal || failure.Diagnostics[0].Span.End() > len(text)) {
		t.Fatalf("%s: %+v", text, failure.Diagnostics[0])
	}
}

func FuzzStatement(f *testing.F) {
	for _, text := range sampleQueries(f) {
		f.Add(text)
	}
	f.Fuzz(checkAnyText)
}

// Exchanging whole tokens gets past the parser more often than the fuzzer's edits of bytes do.
func TestMutatedQueries(t *testing.T) {
	token := regexp.MustCompile(`'[^']*'(::\w+(\[])?)?|\w*\([^()]*\)|(::)?\w+|[<>=|!~*&@]+|\S`)
	samples := mapSlice(sampleQueries(t), func(text string) []string { return token.FindAllString(text, -1) })
	all := slices.Concat(samples...)
	random := rand.New(rand.NewPCG(soak.Seed(1), 0))
	for range soak.Count(1000, 100_000) {
		tokens := slices.Clone(samples[random.IntN(len(samples))])
		at, from := random.IntN(len(tokens)), random.IntN(len(all)-2)
		tokens = slices.Replace(tokens, at, at+random.IntN(2), all[from:from+random.IntN(3)]...)
		checkAnyText(t, strings.Join(tokens, " "))
	}
}

func BenchmarkColumnsOfThousandTables(b *testing.B) {
	session := sessionWith(1000)
	for b.Loop() {
		_, err := run(b.Context(), session, columnsQuery)
		require.NoError(b, err)
	}
}

func TestSizeOfNumericSum(t *testing.T) {
	session := sessionWith(0)
	got, err := run(t.Context(), session, "SELECT pg_size_pretty(sum(n::int8)) FROM (VALUES (10240), (20480)) v(n)")
	if err != nil || !strings.Contains(got, "30 kB") {
		t.Errorf("got %q, %v; want 30 kB", got, err)
	}
}
