// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// extremes has a type, and then values of it, on each line. A line may be for one product only.
const extremes = `tinyint | -128 | 127
tinyint unsigned | 0 | 255
year | 0 | 1901 | 2155
smallint | -32768 | 32767
bit(1) | 0 | 1
bit(9) | 511 | 256
bit(64) | 18446744073709551615 | 1
mediumint | -8388608 | 8388607
mediumint unsigned | 16777215
int | -2147483648 | 2147483647
int unsigned | 4294967295
bigint | -9223372036854775808 | 9223372036854775807
bigint unsigned | 18446744073709551615 | 0
decimal(38,10) | -9999999999999999999999999999.9999999999 | 0.0000000001 | 1000000000 | 0
decimal(65,30) | concat(repeat(9, 35), '.', repeat(9, 30)) | -0.5
decimal(4,4) | -0.9999 | 0
float | 3.4e38 | -1.17549e-38 | 0.1
double | 1.7976931348623157e308 | -5e-324 | 0.30000000000000004 | 1e15
date | '0001-01-01' | '9999-12-31'
datetime | '1678-01-01 00:00:00' | '2261-12-31 23:59:59'
datetime(3) | '1969-12-31 23:59:59.001'
datetime(6) | '2024-02-29 02:30:00.999999'
timestamp(5) NULL | '1970-01-01 00:00:01' | '2038-01-19 03:14:07.99999'
time | '-838:59:59' | '838:59:59' | 0
time(1) | '-00:00:00.1' | '-01:00:00.9' | '12:00:00'
time(4) | '-838:59:58.9999' | '00:00:00.0001'
time(6) | '-00:00:01.000001'
geometry | ST_GeomFromText('POINT(1 2)') | ST_GeomFromText('LINESTRING(0 0,1 1)', 3857)
char(100) | '' | 'a  ' | repeat('😀', 100)
varchar(300) | 'a ' | '\\''"\0\n'
varchar(9) CHARSET latin1 | '€é' | _latin1 X'81'
varchar(9) CHARSET gbk | 'a中文'
varchar(9) CHARSET sjis | 'ｱ表a'
char(9) CHARSET utf16 | 'a😀'
text CHARSET cp1251 | 'да'
longtext | repeat('é', 70000)
binary(4) | X'01' | X'' | X'20202020'
varbinary(4) | X'ff00' | X''
mediumblob | repeat(X'00ff', 40000)
enum('b','é','1','it''s') CHARSET latin1 | 'é' | '1' | 'it''s'
set('a','b','c','d','e','f','g','h','i') | '' | 'i,a'
json | '{"b":[1,-70000,5000000000,18446744073709551615,null,true,{}],"a":"\\n\\u0001é"}' | 'null' | '""'
json | '[1.0,1e15,1e14,1e-7,1e-15,1e-16,1.2345678901234567e-10,1234567890123456.5,-0.0]'
json | JSON_OBJECT('a', repeat('x', 70000), 'n', 100000)
mysql: json | JSON_ARRAY(1.25, DATE'2020-01-02', TIME'-1:02:03.5', TIMESTAMP'2020-01-02 03:04:05', repeat(X'ff', 80))
mysql: json | JSON_OBJECT('it''s', JSON_ARRAY(1.50, -12345678901234567890.12, TRUE, NULL, '😀')) | CAST(0.10 AS JSON)
mysql: json | JSON_ARRAY(0.9999999999999999e0, 1.7976931348623157e308, 100000000000000000000000, 1e2, JSON_OBJECT())
mysql: varchar(9) CHARSET gb18030 | '中😀'
mariadb: uuid | '123e4567-e89b-12d3-a456-426655440000' | '00000000-0000-4000-8000-000000000000'
mariadb: inet6 | '2001:db8::' | '::ffff:1.2.3.4' | '1:0:2:3:4:5:6:7' | '::1.2.3.4'
mariadb: inet4 | '10.0.0.0'
mariadb: text COMPRESSED | repeat('a', 1000) | 'b' | ''
mariadb: varchar(255) COMPRESSED CHARSET latin1 | repeat('é', 255)
mariadb: varchar(9) COLLATE utf8mb4_uca1400_ai_ci | 'é'`

// A value must be the same from the snapshot and from the log, as text and through its inferred type.
// Other products have confused labels with their numbers (peerdb#3183, drasi-core#677), lost the sign of
// a MEDIUMINT (spiceai#12264), made unsigned values negative (go-mysql#768), and shifted times (ingestr#977).
func TestTypesAtTheirExtremes(t *testing.T) {
	onBoth(t, func(f *fixture) {
		var definitions, declared, asText string
		var rows [5]string
		for i, line := range strings.Split(extremes, "\n") {
			if strings.HasPrefix(line, f.choose("mariadb:", "mysql:")) {
				continue
			}
			cells := strings.Split(strings.TrimPrefix(line, f.choose("mysql: ", "mariadb: ")), " | ")
			definitions += fmt.Sprintf(", c%d %s", i, cells[0])
			if !regexp.MustCompile("binary|blob|geometry|bit|year").MatchString(cells[0]) {
				declared += fmt.Sprintf(", c%d VARCHAR", i)
				asText += fmt.Sprint(", c", i)
			}
			for n := range rows {
				rows[n] += ", " + append(cells, "NULL")[min(n+1, len(cells))]
			}
		}
		f.Exec("SET GLOBAL time_zone = '+05:30'; CREATE TABLE t (id int PRIMARY KEY" + definitions + ")")
		insert := func(first int) {
			for n, row := range rows {
				f.Exec(fmt.Sprint("INSERT INTO t VALUES (", first+n, row, ")"))
			}
		}
		insert(0)
		f.follow("t", "LIKE SOURCE")
		f.do("CREATE TABLE texts (id INT PRIMARY KEY"+declared+") FROM MYSQL db SNAPSHOT TABLE 't'",
			"CREATE EMITTER e FROM t TO MYSQL creator INSERT TO TABLE 'copy' CREATE IF MISSING", "START")
		compare := func() {
			f.awaitRows("SELECT id"+asText+" FROM t", func() ([]map[string]any, error) { return f.stored("SELECT * FROM texts") })
			f.awaitRows("SELECT * FROM t", func() ([]map[string]any, error) { return f.Rows("SELECT * FROM copy") })
		}
		compare()
		insert(10)
		f.Exec("UPDATE t SET id = id + 10 WHERE id >= 10")
		compare()
		nodes.Equal(f.t, f.gaps(), 0)
	})
}

func TestOneValueDoesNotCostARow(t *testing.T) {
	onBoth(t, func(f *fixture) {
		const values = "'0000-00-00', '9999-12-31', '2020-02-00', 0, 'invalid', 1.5, 16777215, DEFAULT)"
		f.Exec(`SET sql_mode = ''; CREATE TABLE t (id int PRIMARY KEY, a date, b datetime, c date, d timestamp NULL,
			e enum('x'), z decimal(6,2) zerofill, r float, v int AS (id + 1) VIRTUAL); INSERT INTO t VALUES (1, ` + values)
		f.follow("t", "LIKE SOURCE, c VARCHAR, r VARCHAR")
		f.do("START")
		for id := range 2 {
			f.awaitRows("SELECT id, NULL a, NULL b, c, NULL d, e, 1.50 z, 16777215 r, v FROM t",
				func() ([]map[string]any, error) { return f.stored("SELECT * FROM t") })
			f.Exec(fmt.Sprint("INSERT INTO t VALUES (", id+2, ", ", values))
		}
		f.node.AwaitMatch("TABLE t", `"nulled_values":9,`)
		nodes.Equal(f.t, f.gaps(), 0)
	})
}

// Each table needs several pages. Other products have compared keys without their collation (vitess#6622,
// flink-cdc#2676, flink-cdc#2005), and overlooked invisible keys (clickhouse-sink-connector#1401).
func TestSnapshotOrdersAnyKey(t *testing.T) {
	keys := [][2]string{
		{"a varchar(9), b int, PRIMARY KEY (a)", "concat(elt(n % 4 + 1, 'a', 'B', 'é', 'Z'), n), n"},
		{"a varchar(9) COLLATE latin1_german2_ci, b int, PRIMARY KEY (a, b DESC)", "elt(n % 3 + 1, 'ä', 'AE', 'b'), n"},
		{"a enum('z','a','m'), b bigint unsigned, PRIMARY KEY (a, b)", "n % 3 + 1, 18446744073709551615 - n"},
		{"a float, b decimal(30), PRIMARY KEY (a, b)", "n % 2 + 0.1, 100000000000000000000000 + n"},
		{"a datetime(6), b bit(12), PRIMARY KEY (a, b)", "'2020-01-01' + INTERVAL n % 2 MICROSECOND, n"},
		{"a binary(16) NOT NULL UNIQUE, b int", "unhex(md5(n)), n"},
		{"a text, b time, PRIMARY KEY (b, a(8))", "md5(n), sec_to_time(n % 2 - 5.0)"},
		{"a int, b int, id int AUTO_INCREMENT INVISIBLE PRIMARY KEY", "1, 1"},
	}
	onBoth(t, func(f *fixture) {
		all := append(slices.Clone(keys), [2]string{"a " + f.choose("char(36)", "uuid") + " PRIMARY KEY, b int", "uuid(), n"})
		for i, key := range all {
			f.Exec(fmt.Sprintf("CREATE TABLE t%d (%s); INSERT INTO t%[1]d SELECT %[3]s FROM %s", i, key[0], key[1], numbers(300)))
		}
		f.do("CREATE MIRROR m FROM MYSQL db", "START")
		for i := range all {
			count := func() ([]map[string]any, error) { return f.stored(fmt.Sprint("SELECT 1 AS n FROM m_t", i)) }
			f.awaitRows(fmt.Sprint("SELECT 1 n FROM t", i), count)
			f.Exec(fmt.Sprint("DELETE FROM t", i, " LIMIT 200"))
			f.awaitRows(fmt.Sprint("SELECT 1 n FROM t", i), count)
		}
	})
}
