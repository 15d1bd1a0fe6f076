// SPDX-License-Identifier: Apache-2.0

package sessions

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// A streamer is a client or a transaction.
type streamer interface {
	Stream(context.Context, client.Statement) (*client.Result, error)
}

// typedRows returns the types of a result, and then the JSON of each row.
func typedRows(t *testing.T, s streamer, domain, text string, arguments ...any) string {
	t.Helper()
	result, err := s.Stream(t.Context(), client.Statement{Domain: domain, Text: text, Arguments: arguments})
	nodes.NoError(t, err)
	defer result.Close()
	var parts []string
	for _, field := range result.Fields() {
		parts = append(parts, field.Type)
	}
	for {
		rows, err := result.Next(t.Context())
		if err == io.EOF {
			return strings.Join(parts, " ")
		}
		nodes.NoError(t, err)
		parts = appendRows(parts, rows)
	}
}

func expectError(t *testing.T, err, kind error, code string) {
	t.Helper()
	if !errors.Is(err, kind) || client.Code(err) != code {
		t.Errorf("got %v [%s], want %v [%s]", err, client.Code(err), kind, code)
	}
}

func recordOf(t *testing.T, schema *arrow.Schema, rows string) arrow.RecordBatch {
	t.Helper()
	record, _, err := array.RecordFromJSON(memory.DefaultAllocator, schema, strings.NewReader(rows))
	nodes.NoError(t, err)
	return record
}

func testTypedArguments(t *testing.T, n *nodes.Node) {
	const domain = "typed_arguments"
	s := createDatabase(t, n, domain, "CREATE TABLE t (n BIGINT, r REAL, ts TIMESTAMPTZ, clock TIME);\n"+
		"INSERT INTO t VALUES (3, 0.1, '2026-03-02 00:00:00+00', '12:00');")
	for _, c := range []struct {
		expression string
		argument   any
		want       string
	}{
		{"$1", client.Double(1.5), `F64 {"v":1.5}`},
		{"n * $1", client.Double(0.5), `F64 {"v":1.5}`},
		{"r = $1", 0.1, `BOOL {"v":true}`},
		{"$1", math.Inf(-1), `F64 {"v":"-Infinity"}`},
		{"$1", client.Double(2), `F64 {"v":2}`},
		{"$1", []client.Double{0.5, 1e300}, `LIST<F64> {"v":[0.5,1e+300]}`},
		{"$1", client.Decimal("-12.50"), `DECIMAL(4, 2) {"v":-12.50}`},
		{"$1", client.Date{Year: 9999, Month: 12, Day: 31}, `DATE {"v":"9999-12-31"}`},
		{"$1 + 1", client.Date{Year: 2026, Month: 2, Day: 28}, `DATE {"v":"2026-03-01"}`},
		{"ts - $1", time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC), `INTERVAL {"v":"1 day"}`},
		{"ts - $1", client.Interval{Days: 1}, `DATETIME {"v":"2026-03-01T00:00:00+00:00"}`},
		{"clock > $1", client.TimeOfDay(time.Hour), `BOOL {"v":true}`},
		{"$1", client.Interval{Months: -14, Days: 3, Nanoseconds: -1}, `INTERVAL {"v":"-1 year -2 months 3 days -00:00:00.000000001"}`},
	} {
		got := typedRows(t, s, domain, "SELECT "+c.expression+" AS v FROM t", c.argument)
		if got != c.want {
			t.Errorf("%s with %v is %s, want %s", c.expression, c.argument, got, c.want)
		}
	}
	for _, bad := range []any{client.Decimal("1,5"), client.Date{Year: 2026, Month: 2, Day: 30}, client.TimeOfDay(1)} {
		_, err := s.Run(t.Context(), client.Statement{Domain: domain, Text: "SELECT $1", Arguments: []any{bad}})
		expectError(t, err, client.ErrArgument, "argument.invalid")
	}
	nodes.Equal(t, typedRows(t, s, domain,
		"SELECT column_name FROM information_schema.columns WHERE table_name = $1 AND ordinal_position = 2", "t"),
		`STRING {"column_name":"r"}`)
}

func testWholeResults(t *testing.T, n *nodes.Node) {
	const domain = "whole_results"
	s := createDatabase(t, n, domain, "CREATE TABLE t (id BIGINT PRIMARY KEY, due DATE);")
	statement := func(text string) client.Statement { return client.Statement{Domain: domain, Text: text} }
	nodes.Equal(t, typedRows(t, s, domain, "INSERT INTO t VALUES (-1, '9999-12-31') RETURNING due"), `DATE {"due":"9999-12-31"}`)
	nodes.Equal(t, typedRows(t, s, domain, "DELETE FROM t WHERE id = 7 RETURNING id"), "I64")
	returned := typedRows(t, s, domain, "INSERT INTO t (id) SELECT unnest(range(10001)) RETURNING id")
	nodes.Equal(t, strings.Count(returned, "{"), 10001)

	// What does not fit in a reply fails, and has no effect.
	_, err := s.Stream(t.Context(), statement("DELETE FROM t RETURNING repeat(id::TEXT, 200)"))
	expectError(t, err, client.ErrRefused, "query.limit")
	_, err = s.Run(t.Context(), statement("SELECT id FROM t"))
	expectError(t, err, client.ErrRefused, "query.limit")
	out := nodes.Must(s.Run(t.Context(), statement("DELETE FROM t WHERE id >= 0 RETURNING id")))
	nodes.Equal(t, out.Data, `{"affected":10001}`)
	nodes.Equal(t, out.Affected(), 10001)

	_, err = s.Run(t.Context(), statement("INSERT INTO t (id) VALUES (-1)"))
	nodes.Equal(t, client.SQLState(err), "23505")

	// A statement never depends on a transaction whose loss it could not see.
	_, err = s.Run(t.Context(), statement("/* now */ begin"))
	expectError(t, err, client.ErrArgument, "argument.invalid")
	s.Do("BEGIN")
	_, err = s.Run(t.Context(), statement("DELETE FROM t"))
	expectError(t, err, client.ErrRefused, "session.in_transaction")
}

func testTransactionObjects(t *testing.T, n *nodes.Node) {
	const domain = "transaction_objects"
	ctx := t.Context()
	s := createDatabase(t, n, domain, "CREATE TABLE t (id BIGINT PRIMARY KEY, n BIGINT);\nINSERT INTO t VALUES (1, 0);")
	run := func(tx *client.Tx, text string) error {
		_, err := tx.Run(ctx, client.Statement{Text: text})
		return err
	}

	// A rollback undoes neither the writes of the client nor those of another transaction.
	tx, other := nodes.Must(s.Begin(ctx, domain, client.ReadCommitted)), nodes.Must(s.Begin(ctx, domain, client.ReadCommitted))
	nodes.NoError(t, run(tx, "INSERT INTO t VALUES (2, 0)"))
	nodes.NoError(t, run(other, "INSERT INTO t VALUES (4, 0)"))
	s.Do("INSERT INTO t VALUES (8, 0)")
	nodes.Equal(t, typedRows(t, tx, "", "SELECT sum(id)::BIGINT AS n FROM t"), `I64 {"n":11}`)
	expectError(t, run(other, "INSERT INTO t VALUES (1, 0)"), client.ErrRefused, "write.duplicate")
	expectError(t, run(other, "SELECT 1; COMMIT"), client.ErrArgument, "argument.invalid")
	nodes.NoError(t, tx.Close())
	nodes.NoError(t, other.Commit(ctx))
	expectError(t, run(tx, "INSERT INTO t VALUES (16, 0)"), client.ErrClosed, "transaction.state")
	expectError(t, tx.Commit(ctx), client.ErrClosed, "transaction.state")
	nodes.Equal(t, typedRows(t, s, domain, "SELECT sum(id)::BIGINT AS n FROM t"), `I64 {"n":13}`)

	// A value that was read and is written back cannot overwrite an update in between.
	tx = nodes.Must(s.Begin(ctx, domain, client.RepeatableRead))
	nodes.Equal(t, typedRows(t, tx, "", "SELECT n FROM t WHERE id = 1"), `I64 {"n":0}`)
	s.Do("UPDATE t SET n = 5 WHERE id = 1")
	nodes.Equal(t, typedRows(t, tx, "", "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n"), `I64 {"n":1}`)
	err := tx.Commit(ctx)
	expectError(t, err, client.ErrRefused, "write.conflict")
	nodes.Equal(t, client.SQLState(err), "40001")

	tx = nodes.Must(s.Begin(ctx, domain, client.RepeatableRead))
	expectError(t, run(tx, "CREATE TABLE u (id BIGINT)"), client.ErrArgument, "argument.invalid")
	nodes.NoError(t, tx.Commit(ctx))
	_, err = s.Begin(ctx, "nowhere", client.RepeatableRead)
	expectError(t, err, client.ErrRefused, "domain.unknown")
}

func testAppender(t *testing.T, n *nodes.Node) {
	const domain = "appender"
	ctx := t.Context()
	s := createDatabase(t, n, domain, "CREATE TABLE t (id BIGINT PRIMARY KEY, total NUMERIC, due DATE, note TEXT);")
	// The appender converts decimals.
	schema := arrow.NewSchema([]arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64}, {Name: "total", Type: &arrow.Decimal128Type{Precision: 30, Scale: 25}},
		{Name: "due", Type: arrow.FixedWidthTypes.Date32}, {Name: "note", Type: arrow.BinaryTypes.String},
	}, nil)
	open := func(rows string) (*client.Appender, error) {
		a := nodes.Must(s.Append(ctx, domain, "T"))
		t.Cleanup(func() { _ = a.Close() })
		return a, a.Append(recordOf(t, schema, rows))
	}

	// These rows need several messages.
	long := strings.Repeat("x", 3<<20)
	a, err := open(fmt.Sprintf(`[{"id":1,"total":"1.25","due":"9999-12-31"},{"id":2,"note":%[1]q},{"id":3,"note":%[1]q}]`, long))
	nodes.NoError(t, err)
	discarded, err := open(`[{"id":4}]`)
	nodes.NoError(t, err)
	nodes.NoError(t, discarded.Close())
	_, err = discarded.Commit(ctx)
	expectError(t, err, client.ErrClosed, "session.closed")
	ended, stop := context.WithCancel(ctx)
	stop()
	_, err = a.Commit(ended)
	expectError(t, err, client.ErrCancelled, "cli.cancelled")
	nodes.Equal(t, typedRows(t, s, domain, "SELECT id FROM t"), "I64")
	nodes.Equal(t, nodes.Must(a.Commit(ctx)), 3)

	// Whichever side rejects a row, the rows before it are not committed either.
	for row, code := range map[string]string{
		`{"id":1}`: "write.duplicate", `{"id":null}`: "write.null", `{"id":6,"due":3000000}`: "value.range",
		`{"id":6,"total":"0.0001"}`: "value.range", `{"id":6,"total":"0.0000000000000000000000001"}`: "value.range",
	} {
		a, _ := open(`[{"id":5}]`)
		_ = a.Append(recordOf(t, schema, "["+row+"]"))
		_, err = a.Commit(ctx)
		if client.Code(err) != code {
			t.Errorf("%s: got %v [%s], want %s", row, err, client.Code(err), code)
		}
	}
	a, _ = open(`[{"id":5}]`)
	wrong := arrow.NewSchema(append([]arrow.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int32}}, schema.Fields()[1:]...), nil)
	expectError(t, a.Append(recordOf(t, wrong, `[{"id":6}]`)), client.ErrSchema, "batch.invalid")
	_, err = a.Commit(ctx)
	expectError(t, err, client.ErrSchema, "batch.invalid")
	nodes.Equal(t, typedRows(t, s, domain, "SELECT count(*) AS n, max(total) AS total, max(due) AS due FROM t"),
		`I64 DECIMAL(18, 3) DATE {"n":3,"total":1.250,"due":"9999-12-31"}`)

	_, err = s.Append(ctx, domain, `t"; DROP TABLE t`)
	expectError(t, err, client.ErrRefused, "query.relation")
	s.Do("CREATE USER loader WITH PASSWORD '"+password+"' RESTRICTED;", "GRANT WRITE ON DOMAIN appender TO loader;")
	config := n.Config()
	config.User, config.Password = "loader", password
	loader := n.DialWith(t, config)
	a = nodes.Must(loader.Append(ctx, domain, "t"))
	nodes.NoError(t, a.Append(recordOf(t, schema, `[{"id":5}]`)))
	s.Do("REVOKE WRITE ON DOMAIN appender FROM loader")
	_, err = a.Commit(ctx)
	expectError(t, err, client.ErrRefused, "user.denied")
	_, err = loader.Append(ctx, domain, "t")
	expectError(t, err, client.ErrRefused, "user.denied")
}

// startLosingWrites writes to the table t in a transaction and an appender. After the caller has stopped
// their node, check verifies that neither can continue on another.
func startLosingWrites(t *testing.T, s *nodes.Session) (check func()) {
	ctx := t.Context()
	insert := client.Statement{Text: "INSERT INTO t VALUES (100)"}
	tx, idle := nodes.Must(s.Begin(ctx, "", client.RepeatableRead)), nodes.Must(s.Begin(ctx, "", client.RepeatableRead))
	nodes.Must(tx.Run(ctx, insert))
	nodes.Must(idle.Run(ctx, insert))
	a := nodes.Must(s.Append(ctx, "", "t"))
	nodes.NoError(t, a.Append(recordOf(t, a.Schema(), `[{"id":200}]`)))
	return func() {
		for range 2 {
			_, err := tx.Run(ctx, insert)
			expectError(t, err, client.ErrTransactionLost, "cli.transaction_lost")
		}
		expectError(t, tx.Commit(ctx), client.ErrTransactionLost, "cli.transaction_lost")
		if idle.Commit(ctx) == nil {
			t.Error("a lost transaction has committed")
		}
		if _, err := a.Commit(ctx); err == nil {
			t.Error("a lost appender has committed")
		}
	}
}

func TestAppenderRejectsARepeatedMapKey(t *testing.T) {
	t.Parallel()
	const domain = "maps"
	s := createDatabase(t, nodes.Start(t, nodes.Options{}), domain,
		"CREATE TABLE t (m MAP(TEXT, BIGINT), deep STRUCT(ms MAP(TEXT, MAP(TEXT, BIGINT))[]));")
	commit := func(row string) error {
		a := nodes.Must(s.Append(t.Context(), domain, "t"))
		defer a.Close()
		_ = a.Append(recordOf(t, a.Schema(), "[{},"+row+","+row+"]")) // Commit repeats its error
		_, err := a.Commit(t.Context())
		return err
	}
	const entries = `{"key":"b","value":1},{"key":"a","value":1}`
	for _, row := range []string{`{"m":[%s]}`, `{"deep":{"ms":[null,[{"key":"a","value":[%s]}]]}}`} {
		nodes.NoError(t, commit(fmt.Sprintf(row, entries)))
		err := commit(fmt.Sprintf(row, entries+`,{"key":"b","value":2}`))
		nodes.Contains(t, fmt.Sprint(err), "a key occurs twice")
	}
	nodes.Equal(t, typedRows(t, s, domain, "SELECT count(*) AS n FROM t"), `I64 {"n":6}`)
}
