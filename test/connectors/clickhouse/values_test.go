// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// column is a case for one column. Its values are separated by "|".
type column struct{ sqlType, clickHouseType, sent, stored string }

// writeColumns sends a row for each value, and compares the stored ones.
func (f *fixture) writeColumns(columns []column, emitter string) {
	f.t.Helper()
	definition := "id BIGINT PRIMARY KEY"
	for i, c := range columns {
		definition += fmt.Sprintf(", c%d %s", i, c.sqlType)
	}
	f.start(definition, emitter)
	for id := range 3 {
		row := fmt.Sprintf(`{"id":%d`, id)
		for i, c := range columns {
			row += fmt.Sprintf(`,"c%d":%s`, i, strings.Split(c.sent, "|")[id])
		}
		f.send(row + "}")
	}
	f.await("SELECT count() FROM $db.t FINAL", "3")
	for i, c := range columns {
		stored := f.sql(fmt.Sprintf("SELECT c%d FROM $db.t FINAL ORDER BY id FORMAT TSVRaw", i))
		got := f.sql(fmt.Sprintf("SELECT toTypeName(c%d) FROM $db.t LIMIT 1 SETTINGS print_pretty_type_names = 0 FORMAT TSVRaw", i))
		if strings.ReplaceAll(stored, "\n", "|") != c.stored || got != c.clickHouseType {
			f.t.Errorf("%+v: got %s %q", c, got, stored)
		}
	}
}

// Dates before 1970 were wrong in ClickHouse#74237.
func TestCreatedTypesAtTheirExtremes(t *testing.T) {
	t.Parallel()
	nines := strings.Repeat("9", 28) + "." + strings.Repeat("9", 10)
	newFixture(t).writeColumns([]column{
		{"BIGINT", "Nullable(Int64)", "-9223372036854775808|9223372036854775807|null",
			`-9223372036854775808|9223372036854775807|\N`},
		{"DECIMAL(20,0)", "Nullable(Decimal(20, 0))", "0|18446744073709551615|null", `0|18446744073709551615|\N`},
		{"DECIMAL(38,10)", "Nullable(Decimal(38, 10))", "-" + nines + "|" + nines + "|1e-10",
			"-" + nines + "|" + nines + "|0.0000000001"},
		{"DECIMAL(9,2)", "Nullable(Decimal(9, 2))", "-9999999.99|9999999.99|null", `-9999999.99|9999999.99|\N`},
		{"REAL", "Nullable(Float32)", `-3.4028235e38|1e-45|"NaN"`, "-3.4028235e38|1e-45|nan"},
		{"DOUBLE", "Nullable(Float64)", `1.7976931348623157e308|5e-324|"-Infinity"`, "1.7976931348623157e308|5e-324|-inf"},
		{"BOOLEAN", "Nullable(Bool)", "true|false|null", `true|false|\N`},
		{"DATE", "Nullable(Date32)", `"0001-01-01"|"9999-12-31"|"1969-12-31"`, "0001-01-01|9999-12-31|1969-12-31"},
		{"TIMESTAMP", "Nullable(DateTime64(6, 'UTC'))",
			`"1677-09-21T00:12:43.145225Z"|"2262-04-11T23:47:16.854775Z"|"1969-12-31T23:59:59.9999995Z"`,
			"1677-09-21 00:12:43.145225|2262-04-11 23:47:16.854775|1969-12-31 23:59:59.999999"},
		{"TIME", "Nullable(String)", `"00:00:00"|"23:59:59.999999"|null`, `00:00:00|23:59:59.999999|\N`},
		{"BLOB", "Nullable(String)", `""|"AP8="|null`, "|\x00\xff|\\N"},
		{"VARCHAR", "Nullable(String)", `""|"\"'\u0000😀"|null`, "|\"'\x00😀|\\N"},
		{"BIGINT[]", "Array(Nullable(Int64))", "[1,null]|[]|null", "[1,NULL]|[]|[]"},
		{"DATE[][]", "Array(Array(Nullable(Date32)))", `[["9999-12-31"],[]]|[null]|null`, "[['9999-12-31'],[]]|[[]]|[]"},
		{"MAP(VARCHAR, BIGINT)", "Map(String, Nullable(Int64))", `{"a":1,"b":null}|{}|null`, "{'a':1,'b':NULL}|{}|{}"},
		{`STRUCT("a b" BIGINT, c VARCHAR)`, "Tuple(`a b` Nullable(Int64), c Nullable(String))",
			`{"a b":1,"c":"x"}|{}|null`, "(1,'x')|(NULL,NULL)|(NULL,NULL)"},
	}, toCreated)
}

// A value that does not fit becomes null instead of wrapping around. Other sinks have failed on
// LowCardinality (clickhouse-kafka-connect#105), ALIAS (#519), MATERIALIZED (clickhouse-sink-connector#607),
// other names for the engine's columns (#335), and DateTime64(3) (future-agi#1658).
func TestExistingTypes(t *testing.T) {
	t.Parallel()
	const id = "00112233-4455-6677-8899-aabbccddeeff"
	columns := []column{
		{"BIGINT", "Nullable(Int32)", "-2147483648|2147483647|1099511627781", `-2147483648|2147483647|\N`},
		{"BIGINT", "Nullable(UInt8)", "255|256|-1", `255|\N|\N`},
		{"BIGINT", "Int256", "-1|0|1", "-1|0|1"},
		{"BIGINT", "Nullable(Bool)", "0|1|2", `false|true|\N`},
		{"BIGINT", "SimpleAggregateFunction(max, Int64)", "1|2|3", "1|2|3"},
		{"DECIMAL(21,1)", "Nullable(UInt64)", "18446744073709551615|18446744073709551616|0.5", `18446744073709551615|\N|\N`},
		{"DECIMAL(9,3)", "Nullable(Decimal(4, 2))", "-1.005|99.994|99.995", `-1.01|99.99|\N`},
		{"VARCHAR", "Nullable(Decimal(76, 2))", `"-1.5"|"1e3"|"NaN"`, `-1.5|1000|\N`},
		{"DOUBLE", "Nullable(Float32)", "0.1|0|1e39", `0.1|0|\N`},
		{"DATE", "Nullable(Date)", `"2149-06-06"|"2149-06-07"|"1969-12-31"`, `2149-06-06|\N|\N`},
		{"DATE", "Nullable(DateTime('Asia/Tokyo'))", `"1970-01-02"|"2107-01-01"|null`, `1970-01-02 09:00:00|\N|\N`},
		{"DATE", "Nullable(DateTime64(9, 'UTC'))", `"2262-01-01"|"2263-01-01"|null`, `2262-01-01 00:00:00.000000000|\N|\N`},
		{"TIMESTAMP", "Nullable(DateTime64(3, 'UTC'))", `"2026-01-02T03:04:05.678901Z"|null|null`,
			`2026-01-02 03:04:05.678|\N|\N`},
		{"VARCHAR", "LowCardinality(String)", `"a"|""|"a"`, "a||a"},
		{"VARCHAR[]", "Array(LowCardinality(Nullable(String)))", `["a",null]|[]|["a"]`, "['a',NULL]|[]|['a']"},
		{"VARCHAR", `Nullable(Enum8('a\'), b' = -3, 'c' = 5))`, `"a'), b"|"c"|"private"`, `a'), b|c|\N`},
		{"VARCHAR", "Nullable(FixedString(2))", `"a"|"ab"|"abc"`, "a\x00|ab|\\N"},
		{"VARCHAR", "Nullable(UUID)", `"` + id + `"|"x"|null`, id + `|\N|\N`},
		{"VARCHAR", "Nullable(IPv4)", `"192.0.2.1"|"::1"|""`, `192.0.2.1|\N|\N`},
		{"VARCHAR", "Nullable(IPv6)", `"192.0.2.1"|"2001:db8::1"|""`, `::ffff:192.0.2.1|2001:db8::1|\N`},
		{"VARCHAR", "Nullable(JSON)", `"{\"a\": \"b\"}"|"[1]"|""`, `{"a":"b"}|\N|\N`},
		{"BIGINT[]", "String", "[1,2]|[]|[null]", "[1,2]|[]|[null]"},
		{"BIGINT[]", "Array(Int8)", "[1]|[2,128]|[3]", "[1]|[]|[3]"},
		{"STRUCT(a BIGINT, b VARCHAR)", "Tuple(b Nullable(String), a Nullable(Int8))", `{"a":1,"b":"x"}|{}|null`,
			"('x',1)|(NULL,NULL)|(NULL,NULL)"},
	}
	definition := "id Int8, twice Nullable(Int64) MATERIALIZED 2 * id, same Nullable(Int8) ALIAS id, `v 1` UInt64, gone UInt8"
	for i, c := range columns {
		definition += fmt.Sprintf(", c%d %s", i, c.clickHouseType)
	}
	f := newFixture(t, "CREATE TABLE $db.t ("+definition+") ENGINE ReplacingMergeTree(`v 1`, gone) ORDER BY (id)")
	f.writeColumns(columns, toExisting)
	text := f.AwaitDescribed("EMITTER writer", "does not fit")
	nodes.Contains(t, text, "incomplete")
	if strings.Contains(text+f.Node.Log(), "private") {
		t.Error("a value is shown")
	}
	f.send(`{"id":1,"__deleted":true}`)
	f.await("SELECT twice, same FROM $db.t FINAL ORDER BY id", "0 0", "4 2")
}

// A source may use the names of the engine's columns (clickhouse-sink-connector#619).
func TestNamesStayText(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start("id BIGINT PRIMARY KEY, v VARCHAR",
		"CREATE EMITTER writer FROM items TO CLICKHOUSE ch INSERT TO TABLE '\"a.b`; --\"' CREATE IF MISSING "+
			"VALUES {'k`), é' = input.id, '_version' = input.v, '_deleted' = input.v, 'select' = input.v}"+retry)
	f.send(`{"id":1,"v":"x"}`)
	f.await("SELECT `k\\`), é`, _version, _deleted, `select` FROM $db.`a.b\\`; --` FINAL", "1 x x x")
}

func TestNullAndEmptyKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start("id BIGINT PRIMARY KEY, g VARCHAR",
		"CREATE VIEW groups AS SELECT g, id > 0 AS positive, count(*) AS n FROM items GROUP BY ALL",
		"CREATE VIEW total AS SELECT count(*) AS n FROM items", strings.Replace(toCreated, "items", "groups", 1),
		"CREATE EMITTER one FROM total TO CLICKHOUSE ch INSERT TO TABLE 'total' CREATE IF MISSING")
	f.send(`{"id":1}`, `{"id":2,"g":""}`)
	f.await("SELECT g, n FROM $db.t FINAL ORDER BY g", " 1", `\N 1`)
	f.await("SELECT n FROM $db.total FINAL", "2")
	f.send(`{"id":1,"__deleted":true}`)
	f.await("SELECT g, n FROM $db.t FINAL", " 1")
	f.await("SELECT n FROM $db.total FINAL", "1")
}

// A backfill can span more partitions than the server allows by default (ClickHouse#15176).
func TestManyPartitions(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "CREATE TABLE $db.t (n Int64) ENGINE MergeTree PARTITION BY n ORDER BY n")
	f.start("n BIGINT", toExisting)
	f.send(strings.TrimSpace(nodes.Numbered(1, 110)))
	f.send(`{"n":2570}`) // encoded as an empty line
	f.await("SELECT count() FROM $db.t", "111")
}
