// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/internal/soak"
)

// Each type must arrive the same by binary COPY, by text COPY and in the arrays of an upsert.
func TestTypes(t *testing.T) {
	t.Parallel()
	type column struct{ nspl, sql, json, want string }
	native := []column{
		{"I8", "smallint", "-128", "-128"},
		{"U8", "smallint", "255", "255"},
		{"I16", "smallint", "-32768", "-32768"},
		{"I32", "integer", "2147483647", "2147483647"},
		{"U32", "bigint", "4294967295", "4294967295"},
		{"U16", "integer", "65535", "65535"},
		{"I64", "integer", "-2147483648", "-2147483648"},
		{"U64", "bigint", "9223372036854775807", "9223372036854775807"},
		{"F32", "real", "0.1", "0.1"},
		{"F64", "float8", "1e-300", "1e-300"},
		{"BOOL", "boolean", "true", "t"},
		{"BYTES", "bytea", `"AFwK/w=="`, `\x005c0aff`},
		{"DATETIME", "timestamptz", `"2026-03-01T01:02:03.1234569+01:00"`, "2026-03-01 00:02:03.123456+00"},
		{"DATETIME", "timestamp", `"1969-12-31T23:59:59.9999999Z"`, "1969-12-31 23:59:59.999999"},
		{"STRING", "text", `"a\tb\\N\n\\.\r\"é'"`, "a\tb\\N\n\\.\r\"é'"},
		{"STRING", "char(3)", `"ab"`, "ab "},
		{"STRING", "short", `""`, ""},
		{"STRING", "jsonb", `"{\"b\":1, \"a\":\"\\n\"}"`, `{"a": "\n", "b": 1}`},
		{"STRING", "mood", `"glad"`, "glad"},
		{"I64", "text", "-5", "-5"},
		{"DATETIME", "text", `"2026-03-01T00:00:00.000000001Z"`, "2026-03-01T00:00:00.000000001Z"},
		{"VEC<STRING>", "jsonb", `["a\"\n"]`, `["a\"\n"]`},
	}
	parsed := []column{
		{"STRING", "uuid", `"A0EEBC999C0B4EF8BB6D6BB9BD380A11"`, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
		{"STRING", "numeric", `"123456789012345678901234567890.5"`, "123456789012345678901234567890.5"},
		{"STRING", "integer", `"42"`, "42"},
		{"STRING", "bit(3)", `"101"`, "101"},
		{"STRING", "int[]", `"{1,2}"`, "{1,2}"},
		{"F32", "float8", "0.1", "0.1"},
		{"U64", "numeric", "18446744073709551615", "18446744073709551615"},
		{"F64", "numeric(6,2)", "19.99", "19.99"},
		{"DECIMAL(38, 2)", "numeric", "-123456789012345678901234567890123456.5", "-123456789012345678901234567890123456.50"},
		{"DECIMAL(9, 9)", "numeric", "-0.000001234", "-0.000001234"},
		{"DECIMAL(9, 0)", "numeric", "10000", "10000"},
		{"DECIMAL(9, 4)", "numeric", "0", "0.0000"},
		{"DECIMAL(9, 3)", "numeric(6,1)", "9999.951", "10000.0"},
		{"DECIMAL(38, 0)", "bigint", "42", "42"},
		{"DECIMAL(4, 2)", "jsonb", "0.1", "0.10"},
		{"VEC<DECIMAL(4, 2)>", "numeric[]", "[1, 0.25]", "{1.00,0.25}"},
		{"F64", "bigint", "3e9", "3000000000"},
		{"DATETIME", "date", `"2026-03-01T23:30:00Z"`, "2026-03-01"},
		{"WIDE_DATETIME", "timestamp", `"2026-03-01T23:30:00.000001Z"`, "2026-03-01 23:30:00.000001"},
		{"DATE", "date", `"9999-12-31"`, "9999-12-31"},
		{"DATE", "text", `"2026-03-01"`, "2026-03-01T00:00:00Z"},
		{"LIST<DATE>", "date[]", `["0001-01-01", null]`, "{0001-01-01,NULL}"},
		{"TIME", "time", `"9:30:00.25"`, "09:30:00.25"},
		{"INTERVAL", "interval", `"-14 months 3 days 01:00"`, "-1 years -2 mons +3 days 01:00:00"},
		{"VEC<STRING>", "text[]", `["a,b", "NULL", "", "\"\\"]`, `{"a,b","NULL","","\"\\"}`},
		{"VEC<I64>", "int[]", "[]", "{}"},
		{"LIST<STRING>", "text[]", `["null", null]`, `{"null",NULL}`},
		{"STRUCT(a I64, b LIST<STRUCT(c DECIMAL(4, 2))>)", "jsonb", `{"b":[{"c":1},null]}`, `{"b": [{"c": 1.00}, null]}`},
		{"MAP(STRING, BOOL)", "json", `{"y":true,"x":null}`, `{"y":true,"x":null}`},
		{"ARRAY<F32, 2, 2>", "real[]", "[[1,2],[3,4.5]]", "{{1,2},{3,4.5}}"},
	}
	all := append(native[:len(native):len(native)], parsed...)
	for _, s := range types.All {
		if !slices.ContainsFunc(all, func(c column) bool { return strings.HasPrefix(c.nspl, s.String()) }) {
			t.Errorf("no column has the type %s", s)
		}
	}
	for name, c := range map[string]struct {
		columns []column
		clause  string
	}{"binary": {native, ""}, "text": {all, ""}, "upsert": {all, " ON CONFLICT ('n') DO UPDATE"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fields, table, row, want, nulls := "n I64", "n int PRIMARY KEY", `{"n":2`, "2", ""
			for i, c := range c.columns {
				fields += fmt.Sprintf(", c%d %s OPTIONAL", i, c.nspl)
				table += fmt.Sprintf(", c%d %s", i, c.sql)
				row += fmt.Sprintf(`,"c%d":%s`, i, c.json)
				want, nulls = want+"|"+c.want, nulls+"|NULL"
			}
			db := newDatabase(t, "CREATE TYPE mood AS ENUM ('glad'); CREATE DOMAIN short AS varchar(2); CREATE TABLE t ("+table+");")
			// The session's zone must not shift any time.
			url := strings.Replace(db.url, "options=", "options=-cTimeZone%3DAsia/Tokyo%20", 1)
			if failures := run(t, url, fields, "'t'"+c.clause, "{\"n\":1}\n"+row+"}\n{\"n\":3}\n"); failures != "" {
				t.Fatal(failures)
			}
			db.want("SELECT * FROM t ORDER BY n", "1"+nulls+"\n"+want+"\n3"+nulls)
		})
	}
}

// The reference is psql, which runs one INSERT per row. The rows repeat keys, spell equal keys
// differently, refer to later rows, and break each kind of constraint.
//
// req: P-047, P-056
func TestResultEqualsOneInsertPerRow(t *testing.T) {
	t.Parallel()
	const columns = "seq bigserial, n int, k numeric PRIMARY KEY, name short NOT NULL, qty smallint CHECK (qty <> 7), parent numeric"
	const upsert, upsertSQL = " ON CONFLICT ('k') DO UPDATE",
		" ON CONFLICT (k) DO UPDATE SET n = EXCLUDED.n, name = EXCLUDED.name, qty = EXCLUDED.qty, parent = EXCLUDED.parent"
	const counting = `CREATE FUNCTION @_count() RETURNS trigger LANGUAGE plpgsql AS
$$BEGIN UPDATE @ SET qty = 1000 + (SELECT count(*) FROM @) WHERE k = NEW.k; RETURN NULL; END$$;
CREATE TRIGGER count AFTER INSERT ON @ FOR EACH ROW EXECUTE FUNCTION @_count();`
	const auditing = `CREATE TABLE @_audit (k numeric REFERENCES @ INITIALLY DEFERRED);
CREATE FUNCTION @_note() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO @_audit VALUES (NEW.k); RETURN NEW; END$$;
CREATE TRIGGER note BEFORE INSERT ON @ FOR EACH ROW EXECUTE FUNCTION @_note();`
	for name, c := range map[string]struct{ table, clause, sql string }{
		"insert":         {table: "CREATE TABLE @ (%s);"},
		"do nothing":     {"CREATE TABLE @ (%s);", " ON CONFLICT DO NOTHING", " ON CONFLICT DO NOTHING"},
		"do update":      {"CREATE TABLE @ (%s, UNIQUE (parent, qty));", upsert, upsertSQL},
		"self reference": {table: "CREATE TABLE @ (%s REFERENCES @ DEFERRABLE INITIALLY DEFERRED);"},
		"after trigger":  {table: "CREATE TABLE @ (%s);" + counting},
		"deferred key": {table: "CREATE TABLE @_parents AS SELECT generate_series(0, 180)::numeric k; ALTER TABLE @_parents ADD UNIQUE (k);" +
			"CREATE TABLE @ (%s REFERENCES @_parents (k) DEFERRABLE INITIALLY DEFERRED);"},
		"trigger relies on a deferred key": {table: "CREATE TABLE @ (%s REFERENCES @ INITIALLY DEFERRED);" + auditing},
		"view":                             {table: "CREATE TABLE @_base (%s); CREATE VIEW @ AS SELECT * FROM @_base;"},
		"partitions": {"CREATE TABLE @ (%s) PARTITION BY RANGE (k); CREATE TABLE @_low PARTITION OF @ FOR VALUES FROM (0) TO (150);",
			upsert, upsertSQL},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			table := fmt.Sprintf(c.table, columns)
			db := newDatabase(t, "CREATE DOMAIN short AS varchar(12);"+strings.ReplaceAll(table, "@", "got")+strings.ReplaceAll(table, "@", "want"))
			input, inserts := randomRows(c.sql)
			reference := db.psql()
			reference.Stdin = strings.NewReader("SET synchronous_commit = off;\n" + inserts)
			rejected, err := reference.Output()
			if err != nil {
				t.Fatal(err)
			}
			failures := run(t, db.url, "n I64, k STRING, name STRING OPTIONAL, qty I64, parent I64 OPTIONAL", "'got'"+c.clause, input)
			const rows = "SELECT n, k, name, qty, parent FROM %s ORDER BY seq"
			db.want(fmt.Sprintf(rows, "got"), db.query(fmt.Sprintf(rows, "want")))
			got := regexp.MustCompile(`(?m)^\{"n":(\d+),"code":"external",.*SQLSTATE 2[23].*$`).ReplaceAllString(failures, "$1")
			if got != string(rejected) || got == "" {
				t.Errorf("rejected rows:\n%s\nwant:\n%s", got, rejected)
			}
			if strings.Contains(failures, "private") {
				t.Errorf("an error quotes a value:\n%s", failures)
			}
		})
	}
}

// randomRows returns rows as JSON, and as a psql script that prints the number of each failing row.
func randomRows(conflict string) (input, script string) {
	r := rand.New(rand.NewPCG(soak.Seed(1), 2))
	for n := range 400 {
		k := fmt.Sprint(r.IntN(200), []string{"", "", "", ".0"}[r.IntN(4)])
		name, qty, parent := fmt.Sprintf(`"private%d"`, n), r.IntN(100), "null"
		switch r.IntN(60) {
		case 0:
			k = "private"
		case 1:
			name = "null"
		case 2:
			name = `"private and too long"`
		case 3:
			qty = 65536 + 5
		}
		if r.IntN(3) == 0 {
			parent = fmt.Sprint(r.IntN(200))
		}
		input += fmt.Sprintf(`{"n":%d,"k":%q,"name":%s,"qty":%d,"parent":%s}`+"\n", n, k, name, qty, parent)
		script += fmt.Sprintf("INSERT INTO want (n, k, name, qty, parent) VALUES (%d, '%s', %s, %d, %s)%s;\n\\if :ERROR\n\\echo %[1]d\n\\endif\n",
			n, k, strings.ReplaceAll(name, `"`, "'"), qty, parent, conflict)
	}
	return input, script
}

// The cases with a comment come from bug reports against other PostgreSQL sinks.
func TestEdgeCases(t *testing.T) {
	t.Parallel()
	const twice = `{"n":1,"s":"a"}` + "\n" + `{"n":2,"s":"b"}` + "\n" + `{"n":1,"s":"c"}` + "\n"
	for name, c := range map[string]struct{ setup, sink, input, query, want, failure string }{
		"NUL in text": { // kafka-connect-jdbc#1216
			setup: "CREATE TABLE t (n int, s text);", sink: "'t'", input: `{"n":3,"s":"\u0000"}` + "\n" + twice,
			want: "1|a\n1|c\n2|b", failure: `contains NUL`,
		},
		"key twice in an upsert": { // devlake#1729
			setup: "CREATE TABLE t (n int PRIMARY KEY, s text);", sink: "'t' ON CONFLICT ('n') DO UPDATE", want: "1|c\n2|b",
		},
		"every column is a key": { // risingwave#25252
			setup: "CREATE TABLE t (n int, s text, PRIMARY KEY (n, s));", sink: "'t' ON CONFLICT ('n', 's') DO UPDATE",
			input: twice + twice, want: "1|a\n1|c\n2|b",
		},
		"identity column": { // debezium/debezium#7849
			setup: "CREATE TABLE t (n int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, s text);", sink: "'t' ON CONFLICT ('n') DO UPDATE",
			want: "1|c\n2|b",
		},
		"trigger redirects the rows": { // kafka-connect-jdbc#449
			setup: `CREATE TABLE t (n int, s text); CREATE TABLE child () INHERITS (t);
CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO child VALUES (NEW.*); RETURN NULL; END$$;
CREATE TRIGGER f BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f();`, sink: "'t'", want: "1|a\n1|c\n2|b",
		},
		"reference to a later row": {
			setup: "CREATE TABLE t (n int PRIMARY KEY, s int REFERENCES t);", sink: "'t'",
			input: `{"n":1,"s":"2"}` + "\n" + `{"n":2,"s":"2"}` + "\n", want: "2|2", failure: "foreign key violation",
		},
		"names need quotes": {
			setup: `CREATE TABLE "Or""der" ("select" int PRIMARY KEY, "a b""; --" text);`,
			sink:  `'Or"der' VALUES {'select' = n, 'a b"; --' = s} ON CONFLICT ('select') DO UPDATE`,
			query: `SELECT * FROM "Or""der" ORDER BY 1`, want: "1|c\n2|b",
		},
		"columns in another case": {
			setup: `CREATE TABLE t ("N" int PRIMARY KEY, "S" text);`, sink: "'t' ON CONFLICT ('n') DO UPDATE", want: "1|c\n2|b",
		},
		"trigger raises": {
			setup: `CREATE TABLE t (n int, s text);
CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN IF NEW.n = 2 THEN RAISE 'no'; END IF; RETURN NEW; END$$;
CREATE TRIGGER f BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f();`, sink: "'t'", want: "1|a\n1|c", failure: "P0001",
		},
		"check option": {
			setup: "CREATE TABLE b (n int, s text); CREATE VIEW t AS SELECT * FROM b WHERE n = 1 WITH CHECK OPTION;",
			sink:  "'t'", want: "1|a\n1|c", failure: "44000",
		},
		"malformed tsvector": {
			setup: "CREATE TABLE t (n int, s tsvector);", sink: "'t'", input: `{"n":3,"s":"'a"}` + "\n" + twice,
			want: "1|'a'\n1|'c'\n2|'b'", failure: "42601",
		},
		"all rows are bad": {
			setup: "CREATE TABLE t (n int, s text);", sink: "'t'", input: strings.Repeat(`{"n":5000000000,"s":""}`+"\n", 20_000) + twice,
			want: "1|a\n1|c\n2|b", failure: `out of range for integer`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newDatabase(t, c.setup)
			failures := run(t, db.url, "n I64, s STRING", c.sink, cmp.Or(c.input, twice))
			db.want(cmp.Or(c.query, "SELECT * FROM t ORDER BY 1, 2"), c.want)
			if !strings.Contains(failures, c.failure) || c.failure == "" && failures != "" {
				t.Errorf("error records:\n%.1000s", failures)
			}
		})
	}
}

// COPY is not allowed under row security, and the role has only the privilege to insert two columns.
func TestRowSecurityAndColumnPrivileges(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, "CREATE TABLE t (n int, k int, who text DEFAULT current_user); ALTER TABLE t ENABLE ROW LEVEL SECURITY;"+
		"CREATE POLICY p ON t WITH CHECK (true);")
	url := db.as(rolePassword)
	db.query("GRANT INSERT (n, k) ON t TO " + db.schema)
	run(t, url, numbered, "'"+db.schema+".t'", `{"n":1,"k":2}`+"\n")
	db.want("TABLE t", "1|2|"+db.schema)
}

func TestBatchBoundsATransaction(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, "CREATE TABLE t (n int, k int, tx xid8 DEFAULT pg_current_xact_id(), sync text DEFAULT current_setting('synchronous_commit'));")
	url := strings.Replace(db.url, "options=", "options=-csynchronous_commit%3Doff%20", 1)
	run(t, url, numbered, "'t' BATCH MAX MESSAGES 7 MAX SIZE 1MiB", strings.Repeat(`{"n":1,"k":2}`+"\n", 50))
	db.want("SELECT sum(count), max(count) FROM (SELECT count(*) FROM t GROUP BY tx) x", "50|7")
	db.want("SELECT DISTINCT sync FROM t", "local")
}
