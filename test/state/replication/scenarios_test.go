// SPDX-License-Identifier: Apache-2.0

package replication

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// scenario is a table of the source, for which $t stands in its statements. $whole is logWholeRows.
type scenario struct {
	name string
	// only lists the sources that can run it, or is empty for all.
	only string
	// rows exist before the snapshot, and changes follow it.
	columns, rows, changes string
}

var (
	nines = strings.Repeat("9", 28) + "." + strings.Repeat("9", 10)
	// moveRows sends all values through the log.
	moveRows = "UPDATE $t SET id = -id"
)

// The comments name reports of such faults in other products. See normalize for the names of columns.
var scenarios = []scenario{
	{ // peerdb#1715, mysql_ch_replicator#50, clickhouse-sink-connector#272, #277 and #462
		"extremes", "", `id bigint PRIMARY KEY, small smallint, exact decimal(38,10), wide decimal(50,2), real_a float4,
			double_a float8, day date, time_a datetime(6), bytes_a varbinary(9), note text`,
		`(-9223372036854775807, -32768, -` + nines + `, -1e2, -3.4e38, 5e-324, '0001-01-01', '1678-01-01', '', ''),
		(9223372036854775807, 32767, ` + nines + `, 1` + strings.Repeat("0", 47) + `.01, 0.1, 1.7976931348623157e308,
			'9999-12-31', '2261-12-31 23:59:59.999999', 'x', '😀 '),
		(1, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)`,
		"UPDATE $t SET id = id - 1",
	},
	{ // materialize#39033
		"postgres_types", "postgres", `id int PRIMARY KEY, flag_a boolean, time_a timestamptz, list_a bigint[],
			list_b text[], unbounded numeric, u uuid, clock time, network inet`,
		`(1, true, '1969-12-31 23:59:59.999999-11', '{-9223372036854775808,NULL}', '{"NULL",NULL,"a,b"}', 1e-50,
			gen_random_uuid(), '24:00', '::1'), (2, false, NULL, '{}', '{""}', 'NaN', NULL, NULL, NULL)`, moveRows,
	},
	{ // clickhouse-sink-connector#1215
		"mysql_types", "mysql mariadb", "id int PRIMARY KEY, n bigint unsigned, y year, clock time, e enum('2','1'), s set('a','b')",
		"(1, 18446744073709551615, 2155, '-838:59:59', '1', 'b,a'), (2, 0, 1901, '16:01:25', '2', '')", moveRows,
	},
	{ // mysql_ch_replicator#257, airbyte#74723
		"typed_keys", "", "time_a datetime(6), d decimal(9,2), double_a float8, n int, PRIMARY KEY (time_a, d, double_a)",
		"('2020-01-01 04:15:01.000001', -0.5, 0.1, 1), ('2020-01-01 04:15:01.000002', -0.5, 0.1, 2)",
		"DELETE FROM $t WHERE n = 1; UPDATE $t SET n = 3",
	},
	{
		"open_ended", "", "id int, time_until datetime(6), n int, PRIMARY KEY (id, time_until)",
		"(1, '2020-01-01', 1), (1, '9999-12-31 23:59:59', 2), (2, '9999-12-31 23:59:59', 3)",
		"UPDATE $t SET time_until = '2021-01-01' WHERE n = 2; INSERT INTO $t VALUES (1, '9999-12-31 23:59:59', 4)",
	},
	{
		"far_times", "", "id int PRIMARY KEY, time_a datetime(6), d decimal(9,2)",
		"(1, '9999-12-31 23:59:59.999999', 1), (2, '0001-01-01', 2), (3, '2020-01-01 01:02:03.5', 3), (4, NULL, NULL)", moveRows,
	},
	{
		"keyless", "", "n int, real_a float4, time_a datetime(6), bytes_a varbinary(9), note text",
		"(1, 0.1, '2020-01-01', 'x', 'é'), (1, 0.1, '2020-01-01', 'x', 'é'), (2, 0, NULL, '', ''), " +
			"(NULL, NULL, NULL, NULL, NULL)",
		"$whole INSERT INTO $t SELECT * FROM $t; UPDATE $t SET n = 3 WHERE n = 1; DELETE FROM $t WHERE n IS NULL",
	},
	{
		"keyed_later", "", "id int NOT NULL, n int", "(1, 1), (2, 2)",
		"ALTER TABLE $t ADD PRIMARY KEY (id); DELETE FROM $t WHERE id = 1; UPDATE $t SET n = 3",
	},
	{
		"retyped", "", "id int PRIMARY KEY, a int", "(1, 1), (2, 2)",
		"ALTER TABLE $t MODIFY a varchar(9); DELETE FROM $t WHERE id = 1; INSERT INTO $t VALUES (3, 'x')",
	},
	{
		"retyped_key", "", "id int PRIMARY KEY, d decimal(4,2), double_a float4", "(1, 1.25, 0.5), (2, 2, 2)",
		"ALTER TABLE $t MODIFY id varchar(9), MODIFY d decimal(20,2), MODIFY double_a float8; DELETE FROM $t WHERE d = 2",
	},
	{
		"new_key", "", "n int", "(1)", "ALTER TABLE $t ADD id int DEFAULT 5 PRIMARY KEY; INSERT INTO $t VALUES (1, 6)",
	},
	{ // gh-ost#519 and #1526
		"respelled_keys", "", "id varchar(9) PRIMARY KEY, n int", "('ann', 1), ('bo', 2)",
		"UPDATE $t SET id = 'Ann' WHERE n = 1; UPDATE $t SET id = 'bo ' WHERE n = 2",
	},
	{ // clickhouse-sink-connector#1476, iceberg-kafka-connect#260 and #341, inlong#7472
		"reused_keys", "", "id int PRIMARY KEY, n int DEFAULT 7", "(1, 1), (2, 2)",
		`INSERT INTO $t VALUES (3, 3); TRUNCATE $t; BEGIN; INSERT INTO $t VALUES (1, 4), (4, 4); DELETE FROM $t;
			INSERT INTO $t VALUES (1, NULL); COMMIT`,
	},
	{ // risingwave#25911 and #25854, iceberg-python#3865
		"evolved", "", "gone int, bytes_id varbinary(9) PRIMARY KEY", "(1, 'x'), (2, 'y')",
		"ALTER TABLE $t DROP gone; ALTER TABLE $t ADD day date DEFAULT '2020-02-29'; UPDATE $t SET day = NULL WHERE bytes_id = 'x'",
	},
	{ // gh-ost#1556
		"widened", "", "id int PRIMARY KEY, a varchar(2), b varchar(2)", "(0, 'a', 'b')",
		`ALTER TABLE $t MODIFY id bigint, MODIFY a varchar(9), MODIFY b text;
			INSERT INTO $t VALUES (5000000000, 'longer', 'longer')`,
	},
	{
		"relabelled", "mysql mariadb", "id varchar(2) CHARSET latin1 PRIMARY KEY, e enum('a','b')", "('é', 'b')",
		`ALTER TABLE $t CONVERT TO CHARACTER SET utf8mb4; ALTER TABLE $t MODIFY e enum('new','a','b');
			INSERT INTO $t VALUES ('😀', 'new')`,
	},
	{ // inlong#7750, tiflow#12564
		"swapped", "mysql mariadb", "id int PRIMARY KEY", "(1), (2)",
		`create /* tool */ table _$t_new like $t; alter /* tool */ table _$t_new add c int default 5;
			INSERT INTO _$t_new (id) SELECT id FROM $t; rename /* tool */ table $t to _$t_old, _$t_new to $t;
			RENAME TABLE _$t_old TO trash; DROP TABLE trash; DELETE FROM $t WHERE id = 1`,
	},
	{ // ClickHouse#41716
		"internal_names", "", "id int PRIMARY KEY, _part int, _sign int, _database int, __deleted int, _file int, _pos int",
		"(1, 2, 3, 4, 5, 6, 7)", moveRows,
	},
}

var modifyClause = regexp.MustCompile(`MODIFY (\w+)`)

// inDialect translates the few phrases of MySQL that PostgreSQL lacks.
func inDialect(source, sql string) string {
	if source != "postgres" {
		return sql
	}
	sql = strings.NewReplacer("datetime", "timestamp", "varbinary(9)", "bytea").Replace(sql)
	return modifyClause.ReplaceAllString(sql, "ALTER $1 TYPE")
}

// logWholeRows returns the statement, if any, that allows updates of a table without a key.
func logWholeRows(source, table string) string {
	if source != "postgres" {
		return ""
	}
	return "ALTER TABLE " + table + " REPLICA IDENTITY FULL;"
}

// normalize spells a value alike for all readers. The first word of the column's name is its kind.
func normalize(column string, value any) any {
	kind, _, _ := strings.Cut(column, "_")
	text := fmt.Sprint(value)
	switch kind {
	case "real":
		return nodes.Must(strconv.ParseFloat(text, 32))
	case "double":
		return nodes.Must(strconv.ParseFloat(text, 64))
	case "flag":
		return nodes.Must(strconv.ParseBool(text))
	case "time":
		text, _, _ = strings.Cut(strings.Replace(text, "T", " ", 1), "+00")
		return nodes.Must(time.Parse(time.DateTime, text))
	case "bytes":
		if data, err := hex.DecodeString(strings.TrimPrefix(text, `\x`)); err == nil {
			return string(data)
		}
	case "list":
		if _, isText := value.(string); !isText {
			return string(nodes.Must(json.Marshal(value)))
		}
		return strings.ReplaceAll(text, " ", "")
	}
	return value
}

func TestScenarios(t *testing.T) {
	const usual = "postgres,postgres postgres,clickhouse mysql,mysql mariadb,iceberg"
	onPairs(t, usual, func(m *mirror, from, to string) {
		var changes []string
		for _, s := range scenarios {
			if s.only != "" && !strings.Contains(s.only, from) {
				continue
			}
			names := strings.NewReplacer("$t", s.name, "$whole", logWholeRows(from, s.name))
			expand := func(sql string) string { return inDialect(from, names.Replace(sql)) }
			m.exec(expand("CREATE TABLE $t (" + s.columns + "); INSERT INTO $t VALUES " + s.rows))
			m.tables = append(m.tables, s.name)
			changes = append(changes, expand(s.changes))
		}
		m.node.Do(m.definition(), "START;")
		m.awaitCopies()
		m.checkConnections(to)
		for _, script := range changes {
			m.exec(script)
		}
		m.awaitCopies()
		for table, got := range m.verify("") {
			nodes.Equal(m.t, fmt.Sprint(table, got), fmt.Sprint(table, counts{Rows: got.Rows}))
		}
	})
}

// checkConnections checks that the emitters share four. The other targets keep none open.
func (m *mirror) checkConnections(to string) {
	const mysql = "information_schema.processlist WHERE db = database() AND id <> connection_id()"
	sessions, known := map[string]string{
		"postgres": "(SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND application_name <> '')",
		"mysql":    mysql, "mariadb": mysql,
	}[to]
	if !known {
		return
	}
	nodes.Poll(m.t, "at most four connections are open", func() bool { // a check of the target briefly adds one
		count := len(nodes.Must(m.target.read(sessions)))
		return 1 <= count && count <= 4
	})
}
