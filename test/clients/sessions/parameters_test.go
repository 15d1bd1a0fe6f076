// SPDX-License-Identifier: Apache-2.0

package sessions

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/clients/api/apitest"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// A sample is a value that is passed as a parameter in every position, by every client.
type sample struct {
	// column has the type of the value, which literal spells in SQL and argument in Go.
	column, literal string
	argument        any
	// text is the value in PostgreSQL's syntax, if the node's own output would lose digits.
	text string
}

const sampleColumns = `n BIGINT, u UBIGINT, huge DECIMAL(38,0), money DECIMAL(9,2), fine DECIMAL(38,30), r REAL, d DOUBLE,
	s TEXT, b BLOB, ok BOOLEAN, day DATE, clock TIME, ts TIMESTAMPTZ, span INTERVAL, uid UUID, doc JSON,
	ns BIGINT[], ds DOUBLE[], prices DECIMAL(9,2)[], ss TEXT[], bs BLOB[], point STRUCT(x DECIMAL(9,2))`

func number(column, text string) sample { return sample{column, text, json.Number(text), text} }

var samples = []sample{
	{"d", "1.602176634e-19", 1.602176634e-19, "1.602176634e-19"},
	{"d", "5e-324", 5e-324, "5e-324"},
	{"d", "-1.7976931348623157e308", -math.MaxFloat64, "-1.7976931348623157e308"},
	{"d", "0.30000000000000004", 0.30000000000000004, "0.30000000000000004"},
	{"d", "'NaN'::DOUBLE", json.RawMessage(`"NaN"`), ""},
	{"d", "'-Infinity'::DOUBLE", json.RawMessage(`"-Infinity"`), ""},
	{"r", "0.1", float32(0.1), "0.1"},
	{"n", "2", 2, ""},
	{"n", "9007199254740993", 1<<53 + 1, ""},
	{"n", "(-9223372036854775808)", math.MinInt64, ""},
	number("u", "18446744073709551615"),
	number("huge", "123456789012345678901234567890123"),
	number("money", "1.005"),
	number("money", "1.0100000000000000000001"),
	number("fine", "0.123456789012345678901234567891"),
	{"s", "'007'", "007", ""},
	{"s", "'1.50'", sql.NullString{String: "1.50", Valid: true}, ""},
	{"s", `'it''s \ufffd $2 é'`, `it's \ufffd $2 é`, ""},
	{"b", `'\x00\xFF\x41'::BLOB`, []byte{0, 255, 'A'}, ""},
	{"ok", "true", true, ""},
	{"day", "DATE '2026-03-01'", json.RawMessage(`"2026-03-01"`), ""},
	{"clock", "TIME '01:02:03.000004'", json.RawMessage(`"01:02:03.000004"`), ""},
	{"ts", "TIMESTAMPTZ '2026-03-01 12:00:00.000000001+00'",
		time.Date(2026, 3, 1, 14, 0, 0, 1, time.FixedZone("", 7200)), "2026-03-01 14:00:00.000000001+02"},
	{"span", "INTERVAL '1 month 2 days 3 microseconds'", json.RawMessage(`"1 month 2 days 3 microseconds"`), ""},
	{"uid", "'0195e0a0-7b3c-7d4e-8f50-612345abcdef'", "0195e0a0-7b3c-7d4e-8f50-612345abcdef", ""},
	{"doc", `'{"a":1e-400}'`, json.RawMessage(`{"a":1e-400}`), ""},
	{"ns", "[3, NULL, 9007199254740993]", []any{3, nil, 1<<53 + 1}, ""},
	{"ds", "[1e-300, 2.5]", []float64{1e-300, 2.5}, ""},
	{"prices", "[1.005, 2]", []json.Number{"1.005", "2"}, ""},
	{"ss", "['007', 'a,b']", []string{"007", "a,b"}, ""},
	{"bs", `['\x00\xFF\x41'::BLOB]`, [][]byte{{0, 255, 'A'}}, ""},
	{"point", "{'x': 1.005}", map[string]float64{"x": 1.005}, ""},
	{"n", "NULL", nil, ""},
}

// A position is a statement with one result column, in which ? stands for a sample and @ for its column.
type position struct {
	text string
	// required means that no client may reject a sample that is valid as a literal.
	required bool
	// detached means that the column is not the context of the parameter, although the statement has both.
	detached bool
}

const upsert = " ON CONFLICT (id) DO UPDATE SET "

var positions = []position{
	{text: "SELECT DISTINCT ?"},
	{text: "SELECT n * ? FROM operands"},
	{text: "SELECT ? + money FROM operands"},
	{text: "SELECT r * ? FROM operands"},
	{text: "SELECT ? / d FROM operands"},
	{text: "SELECT -?"},
	{text: "SELECT ? > '10'"},
	{text: "SELECT [n < ?, money = ?] FROM operands"},
	{text: "SELECT day < ? FROM operands"},
	{text: "SELECT id FROM samples WHERE @ = ?"},
	{text: "SELECT id FROM samples WHERE @ IN (?, NULL)"},
	{text: "SELECT id FROM samples WHERE @ = ANY([?])", detached: true},
	{text: "SELECT id FROM samples WHERE @ BETWEEN ? AND ?"},
	{text: "SELECT id FROM samples WHERE @ IN (SELECT x FROM (VALUES (?)) v(x))", detached: true},
	{text: "SELECT k FROM keys_@ WHERE k = ?"},
	{text: "SELECT k FROM keys_@ WHERE k > ?"},
	{text: "SELECT n = ANY(?) FROM operands"},
	{text: "SELECT money = ANY(?) FROM operands"},
	{text: "SELECT CASE WHEN n = 3 THEN ? ELSE n END FROM operands"},
	{text: "SELECT CASE WHEN n = 3 THEN ? ELSE @ END FROM operands"},
	{text: "SELECT COALESCE(?, money) FROM operands"},
	{text: "SELECT COALESCE(NULL, ?)"},
	{text: "SELECT abs(?)"},
	{text: "SELECT greatest(?, 0)"},
	{text: "SELECT len(?)"},
	{text: "SELECT ? AT TIME ZONE 'Asia/Tokyo'"},
	{text: "SELECT json_array_length(?)"},
	{text: "SELECT ? ->> 0"},
	{text: "SELECT max(?) FROM operands"},
	{text: "SELECT unnest(?)"},
	{text: "SELECT x FROM (VALUES (?), (1)) v(x)"},
	{text: "SELECT ? UNION SELECT @ FROM operands"},
	{text: "SELECT id FROM samples ORDER BY id LIMIT ?"},
	{text: "INSERT INTO written (id, @) VALUES (1, ?)" + upsert + "@ = excluded.@ RETURNING @::TEXT", required: true},
	{text: "INSERT INTO written (id) VALUES (1)" + upsert + "@ = ? RETURNING @::TEXT", required: true},
	{text: "INSERT INTO written (id, @) SELECT * FROM (VALUES (1, ?))" + upsert + "@ = excluded.@ RETURNING @::TEXT"},
	{text: "INSERT INTO written (id, money, d) VALUES (1, ?, ?)" + upsert + "d = excluded.d RETURNING d::TEXT"},
	{text: "UPDATE written SET @ = ? RETURNING @::TEXT", required: true},
	{text: "UPDATE written SET n = ?, @ = ? RETURNING @::TEXT"},
	{text: "UPDATE written SET d = id * ? RETURNING d::TEXT"},
	{text: "UPDATE written SET n = 3 RETURNING COALESCE(?, id)::TEXT"},
}

// statement returns the text for a column and a value. Its result is one column of text, named x.
func (p position) statement(column, value string) string {
	text := strings.NewReplacer("@", column, "?", value).Replace(p.text)
	if strings.HasPrefix(text, "SELECT") {
		return "SELECT x::TEXT AS x FROM (" + text + ") q(x) ORDER BY q.x"
	}
	return text + " AS x"
}

// A sender runs a statement with a sample as $1, and returns its rows as lines.
type sender struct {
	name string
	run  func(statement string) (string, error)
	// asText is empty, or the literal for what the node gets from a client that states no type.
	asText string
}

// TestParametersEqualLiterals checks that a parameter gives the result of its literal, or an error.
func TestParametersEqualLiterals(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs thousands of statements")
	}
	t.Parallel()
	m := newMatrix(t)
	for _, s := range samples {
		senders := m.senders(s)
		for _, p := range positions {
			want, err := m.literal(p.statement(s.column, s.literal))
			if err != nil {
				if p.required {
					t.Errorf("%s: %v", p.statement(s.column, s.literal), err)
				}
				continue
			}
			for _, sender := range senders {
				m.check(sender, s, p, want)
			}
		}
	}
	t.Logf("%d statements succeeded, and %d were rejected", m.succeeded, m.rejected)
	if m.rejected > m.succeeded/4 {
		t.Error("too many statements were rejected")
	}

	// Values that no type of the statement can hold.
	for statement, argument := range map[string]any{
		"SELECT $1":                  json.Number("1e-400"),
		"SELECT n = $1 FROM samples": json.Number("3." + strings.Repeat("0", 40) + "1"),
		"SELECT $1::REAL":            1e-60,
		"SELECT $1::BLOB":            "text",
		"SELECT $1::TEXT":            json.RawMessage(`"\ud800"`),
		"SELECT $1::TEXT[]":          []string{"\xff"},
	} {
		if _, err := m.session.Exec(t.Context(), matrixDomain, statement, argument); err == nil {
			t.Errorf("%s accepts %q", statement, argument)
		}
	}
}

// A parameter of a wider type is rejected wherever a REAL cannot hold it. Literals and stored values
// are rounded to zero.
func TestParametersOutsideTheRangeOfReal(t *testing.T) {
	t.Parallel()
	db := pgclient.CreateDatabase(t, nodes.Start(t, nodes.Options{}), matrixDomain)
	db.Run("CREATE TABLE t (id BIGINT PRIMARY KEY, r REAL, rs REAL[], point STRUCT(x REAL), d DOUBLE)")
	db.Run("INSERT INTO t (id, d) VALUES (1, 1e-70)")
	run := func(statement string, oid uint32, value string) (string, error) {
		if oid == pgtype.Float8ArrayOID {
			value = "{1," + value + "}"
		}
		m := matrix{t: t, postgres: db.PgConn()}
		return m.runPostgres(statement, oid, 0, []byte(value))
	}
	check := func(statement string, oid uint32) {
		t.Helper()
		for _, value := range []string{"0", "-0.0e-5", "0.1", "1e-45", "3e38"} {
			if _, err := run(statement, oid, value); err != nil {
				t.Errorf("%s rejects %s of OID %d: %v", statement, value, oid, err)
			}
		}
		for _, value := range []string{"1e-60", "-7e-46", "1e60"} {
			_, err := run(statement, oid, value)
			refusal, _ := errors.AsType[*pgconn.PgError](err)
			if refusal == nil || !strings.HasPrefix(refusal.Code, "22") {
				t.Errorf("%s with %s of OID %d: %v, want a data exception", statement, value, oid, err)
			}
		}
	}
	const keepNewRow = upsert + "r = excluded.r"
	for _, statement := range []string{
		"SELECT $1::REAL",
		"SELECT (SELECT max($1))::REAL",
		"SELECT x::REAL FROM unnest([$1]) u(x)",
		"SELECT id FROM t WHERE id = $1::REAL",
		"INSERT INTO t (id, r) VALUES (1, $1)" + keepNewRow,
		"INSERT INTO t (id, r) VALUES (1, $1::DOUBLE)" + keepNewRow,
		"INSERT INTO t (id, r) SELECT 1, $1" + keepNewRow,
		"INSERT INTO t (id, r) SELECT * FROM (VALUES (1, $1), (2, NULL))" + keepNewRow,
		"INSERT INTO t (id, d) VALUES (1, $1)" + upsert + "r = excluded.d",
		"UPDATE t SET r = $1",
		"UPDATE t SET r = COALESCE($1, NULL)",
		"UPDATE t SET rs = [$1]",
		"UPDATE t SET point = {'x': $1}",
		"WITH w AS (SELECT $1 AS x) UPDATE t SET r = x FROM w",
		"SELECT (x * 0.99)::REAL FROM (VALUES ($1::DOUBLE), (1)) v(x)",
		"WITH w AS MATERIALIZED (SELECT $1::DOUBLE * 0.99 AS x) SELECT b.x::REAL FROM w a LEFT JOIN w b ON true",
		"SELECT x::REAL FROM (SELECT $1::DOUBLE * 0.99 AS x UNION SELECT 1) GROUP BY x",
		"SELECT x::REAL FROM (SELECT DISTINCT $1::DOUBLE * id AS x FROM t WHERE id = 1 LIMIT 5)",
		"SELECT (first_value($1::DOUBLE * 0.99) OVER (ORDER BY id))::REAL FROM t",
		"SELECT (avg($1::DOUBLE * 0.99) OVER ())::REAL FROM t",
		"SELECT list_transform([$1::DOUBLE], lambda x: (x * 0.99)::REAL)",
		"SELECT ARRAY(SELECT $1::DOUBLE * 0.99)::REAL[]",
	} {
		for _, oid := range []uint32{pgtype.Float8OID, pgtype.TextOID, pgtype.NumericOID, 0} {
			check(statement, oid)
		}
	}
	check("SELECT ('[' || $1 || ']')::REAL[]", pgtype.TextOID)
	check("SELECT ('{a=' || $1 || '}')::MAP(TEXT, REAL)", pgtype.TextOID)
	check(`INSERT INTO t (id, point) SELECT * FROM (VALUES (1, ('{"x":' || $1 || '}')::JSON))`+keepNewRow, pgtype.TextOID)
	check("UPDATE t SET rs = $1", pgtype.Float8ArrayOID)
	check("INSERT INTO t (id, rs) VALUES (1, $1)"+keepNewRow, pgtype.Float8ArrayOID)
	check("SELECT unnest($1)::REAL", pgtype.Float8ArrayOID)
	check("SELECT (-x)::REAL FROM unnest($1) u(x)", pgtype.Float8ArrayOID)
	check("SELECT (-x)::REAL FROM (VALUES ($1)) v(x)", pgtype.Float8OID)
	if got, err := run("SELECT d::REAL FROM t WHERE id = ANY($1)", pgtype.Float8ArrayOID, "1"); got != "0" {
		t.Errorf("beside a list, the cast of a stored value returns %q, %v; want 0", got, err)
	}

	for statement, want := range map[string]string{
		"SELECT TRY_CAST($1 AS REAL)":                            "null",
		"SELECT x::REAL FROM (VALUES (1e-60, $1)) v(x, y)":       "0",
		"SELECT 1e-60::REAL, $1":                                 "0",
		"SELECT x::REAL FROM (VALUES (1e-80, $1)) v(x, y)":       "0",
		"UPDATE t SET r = d WHERE id = 1 AND d < $1 RETURNING r": "0",
	} {
		got, err := run(statement, pgtype.Float8OID, "1e-60")
		if got != want || err != nil {
			t.Errorf("%s returns %q, %v; want %q", statement, got, err, want)
		}
	}
}

// A cast to NUMERIC without digits rounds a parameter, but stores no zero where the value would fit.
func TestSmallParameterAsBareNumeric(t *testing.T) {
	t.Parallel()
	db := pgclient.CreateDatabase(t, nodes.Start(t, nodes.Options{}), matrixDomain)
	db.Run("CREATE TABLE t (d DOUBLE, cents NUMERIC(10,2))")
	m := matrix{t: t, postgres: db.PgConn()}
	const rejected = "22003"
	for _, c := range []struct{ statement, value, want string }{
		{"SELECT $1::NUMERIC::TEXT", "1.23456", "1.235"},
		{"SELECT $1::NUMERIC::TEXT", "0", "0.000"},
		{"SELECT ($1::NUMERIC IS NULL)::TEXT", "0.0001", "false"},
		{"INSERT INTO t (d) VALUES ($1::DOUBLE::NUMERIC)", "-0.0001", rejected},
		{"INSERT INTO t (d) VALUES ($1::NUMERIC)", "1.6e-19", rejected},
		{"INSERT INTO t (cents) VALUES ($1::NUMERIC) RETURNING cents::TEXT", "1.6e-19", "0.00"},
		{"SELECT round($1::NUMERIC, 2)::TEXT", "1.6e-19", "0.00"},
		{"SELECT $1::NUMERIC(18,3)::TEXT", "1.6e-19", "0.000"},
	} {
		for _, oid := range []uint32{pgtype.Float8OID, pgtype.TextOID, pgtype.NumericOID, 0} {
			got, err := m.runPostgres(c.statement, oid, 0, []byte(c.value))
			if err != nil {
				got = pgclient.State(err)
			}
			if strings.Trim(got, `"`) != c.want {
				t.Errorf("%s with %s of OID %d returns %q, %v; want %s", c.statement, c.value, oid, got, err, c.want)
			}
		}
	}
}

const matrixDomain = "matrix"

// A matrix has the tables that the positions use, and a connection of each kind.
type matrix struct {
	t        *testing.T
	session  *nodes.Session
	api      apitest.Client
	postgres *pgconn.PgConn

	succeeded, rejected int
}

func newMatrix(t *testing.T) *matrix {
	n := nodes.Start(t, nodes.Options{})
	script := fmt.Sprintf(`CREATE TABLE samples (id BIGINT, %[1]s); CREATE TABLE operands (%[1]s);
		CREATE TABLE written (id BIGINT PRIMARY KEY, %[1]s);`, sampleColumns)
	keys := map[string]string{"n": "BIGINT", "money": "DECIMAL(9,2)", "s": "TEXT", "b": "BLOB", "ts": "TIMESTAMPTZ"}
	for column, keyType := range keys {
		script += fmt.Sprintf("CREATE TABLE keys_%s (k %s PRIMARY KEY);", column, keyType)
	}
	script += `INSERT INTO written (id) VALUES (1);
		INSERT INTO operands (n, money, r, d, day) VALUES (3, 1.01, 2, 4, '2026-03-01');`
	for i, s := range samples {
		script += fmt.Sprintf("INSERT INTO samples (id, %s) VALUES (%d, %s);", s.column, i, s.literal)
	}
	for column := range keys {
		script += fmt.Sprintf("INSERT INTO keys_%[1]s SELECT DISTINCT %[1]s FROM samples WHERE %[1]s IS NOT NULL;", column)
	}
	postgres := pgclient.CreateDatabase(t, n, matrixDomain)
	for _, statement := range nodes.Statements(script) {
		postgres.Run(statement)
	}
	return &matrix{t: t, session: n.DialFor(t), api: apitest.Admin(t, n), postgres: postgres.PgConn()}
}

// check runs one cell of the matrix. want is the result of the literal.
func (m *matrix) check(sender sender, s sample, p position, want string) {
	statement := p.statement(s.column, "$1")
	got, err := sender.run(statement)
	if err != nil {
		m.rejected++
		if p.required || strings.Contains(err.Error(), "bug") {
			m.t.Errorf("%s rejects %s in %s: %v", sender.name, s.literal, statement, err)
		}
		return
	}
	m.succeeded++
	tolerance := 0.0
	switch {
	case sender.name == "numeric" && strings.Contains(p.text, "r * ?"): // beside a REAL, a DECIMAL becomes one
		tolerance = 1e-7
	case s.column == "d" || s.column == "r": // arithmetic on a DECIMAL does not round
		tolerance = 1e-15
	}
	if sameResult(got, want, tolerance) {
		return
	}
	// Without a type and a context, the value may be taken for text. Only bytes must not be, where they
	// meet a BLOB.
	isBytes := s.column == "b" || s.column == "bs"
	if sender.asText != "" && (!strings.Contains(p.text, "@") || p.detached && !isBytes) {
		if asText, err := m.literal(p.statement(s.column, sender.asText)); err == nil && sameResult(got, asText, 0) {
			return
		}
	}
	m.t.Errorf("%s: %s with %s returns %q, want %q", sender.name, p.text, s.literal, got, want)
}

var numberPattern = regexp.MustCompile(`-?[\d.]*\d(e[-+]?\d+)?`)

// sameResult compares two results, whose numbers may be spelled differently and differ by a relative
// tolerance. A timestamp may lack its offset from UTC.
func sameResult(got, want string, tolerance float64) bool {
	got, want = strings.TrimSuffix(got, "+00"), strings.TrimSuffix(want, "+00")
	if numberPattern.ReplaceAllString(got, "0") != numberPattern.ReplaceAllString(want, "0") {
		return false
	}
	wanted := numberPattern.FindAllString(want, -1)
	for i, text := range numberPattern.FindAllString(got, -1) {
		x, isNumber := new(big.Rat).SetString(text)
		y, _ := new(big.Rat).SetString(wanted[i])
		if text == wanted[i] || isNumber && y != nil && x.Cmp(y) == 0 && !strings.HasPrefix(wanted[i], "00") {
			continue
		}
		if tolerance == 0 || !isNumber || y == nil || y.Sign() == 0 {
			return false
		}
		if ratio, _ := x.Quo(x, y).Float64(); math.Abs(ratio-1) > tolerance {
			return false
		}
	}
	return true
}

// literal runs a statement without parameters.
func (m *matrix) literal(statement string) (string, error) {
	out, err := m.session.Execute(m.t.Context(), client.Command{Domain: matrixDomain, Text: statement, JSON: true})
	nodes.NoError(m.t, err)
	if out.Disposition != client.Completed {
		return "", out.Diagnostics
	}
	return resultLines(apitest.Parse(m.t, []byte(out.Data))), nil
}

func resultLines(result apitest.Value) string {
	var lines []string
	for _, row := range result.At("rows").List() {
		lines = append(lines, row.Get("x"))
	}
	return strings.Join(lines, "\n")
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// senders returns the ways to send a sample. The C library sends the same JSON as the HTTP API.
func (m *matrix) senders(s sample) []sender {
	encoded := nodes.Must(json.Marshal(s.argument))
	if valuer, ok := s.argument.(sql.NullString); ok {
		encoded = nodes.Must(json.Marshal(valuer.String))
	}
	var jsonText string
	switch {
	case json.Unmarshal(encoded, &jsonText) == nil: // a string loses its quotes
		jsonText = quote(jsonText)
	case encoded[0] == '[':
		jsonText = strings.ReplaceAll(string(encoded), `"`, "'")
	default:
		jsonText = quote(string(encoded))
	}
	viaGo := sender{name: "Go", run: func(statement string) (string, error) { return m.runGo(statement, s.argument) }}
	viaHTTP := sender{name: "HTTP", run: func(statement string) (string, error) { return m.runHTTP(statement, encoded) }}
	if _, isRaw := s.argument.(json.RawMessage); isRaw || s.column == "point" {
		viaGo.asText = jsonText
	}
	if strings.ContainsAny(string(encoded), `"`) {
		viaHTTP.asText = jsonText
	}

	// The node's output of the literal supplies the OID, the text and the binary form.
	selected := fmt.Sprintf("SELECT %[1]s, %[1]s", s.literal)
	result := m.postgres.ExecParams(m.t.Context(), selected, nil, nil, nil, []int16{0, 1}).Read()
	nodes.NoError(m.t, result.Err)
	oid, text, binary := result.FieldDescriptions[0].DataTypeOID, result.Rows[0][0], result.Rows[0][1]
	if s.text != "" {
		text = []byte(s.text)
	}
	viaPostgres := func(name string, oid uint32, format int16, value []byte) sender {
		run := func(statement string) (string, error) { return m.runPostgres(statement, oid, format, value) }
		if oid == 0 || oid == pgtype.JSONBOID {
			return sender{name, run, quote(string(text))}
		}
		return sender{name: name, run: run}
	}
	senders := []sender{viaGo, viaHTTP, viaPostgres("untyped text", 0, 0, text), viaPostgres("typed text", oid, 0, text)}
	if s.column != "ts" { // the binary form has no nanoseconds
		senders = append(senders, viaPostgres("typed binary", oid, 1, binary))
	}
	if s.column == "d" && s.text != "" {
		senders = append(senders, viaPostgres("numeric", pgtype.NumericOID, 0, text))
	}
	return senders
}

func (m *matrix) runGo(statement string, argument any) (string, error) {
	arguments := []any{argument}
	if _, returning, writes := strings.Cut(statement, "RETURNING"); writes { // Exec returns no rows
		if _, err := m.session.Exec(m.t.Context(), matrixDomain, statement, argument); err != nil {
			return "", err
		}
		statement = "SELECT" + returning + " FROM written"
		if !strings.Contains(returning, "$1") {
			arguments = nil
		}
	}
	rows, err := streamAll(m.t, m.session, matrixDomain, statement, arguments...)
	return resultLines(apitest.Parse(m.t, []byte(`{"rows":[`+strings.Join(rows, ",")+"]}"))), err
}

func (m *matrix) runHTTP(statement string, value json.RawMessage) (string, error) {
	response := m.api.Post("/statements", apitest.Object{"domain": matrixDomain, "text": statement, "parameters": []any{value}})
	if response.Status != http.StatusOK {
		return "", errors.New(response.Get("error"))
	}
	return resultLines(response.At("results.0.data")), nil
}

func (m *matrix) runPostgres(statement string, oid uint32, format int16, value []byte) (string, error) {
	result := m.postgres.ExecParams(m.t.Context(), statement, [][]byte{value}, []uint32{oid}, []int16{format}, nil).Read()
	var lines []string
	for _, row := range result.Rows {
		if row[0] == nil {
			row[0] = []byte("null")
		}
		lines = append(lines, string(row[0]))
	}
	return strings.Join(lines, "\n"), result.Err
}
