// SPDX-License-Identifier: Apache-2.0

package dialect

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// notableTimes has the ends of both ranges of timestamps.
var notableTimes = []string{
	"-infinity", "0001-01-01 00:00:00", "1677-09-21 00:12:43.145224", "1677-09-21 00:12:43.145225", "1970-01-01 00:00:00",
	"2262-04-11 23:47:16.854775", "2262-04-11 23:47:16.854776", "9999-12-31 00:00:00", "9999-12-31 23:59:59.999999", "infinity",
}

// randomTime returns a literal without a zone, or NULL.
func randomTime(r *rand.Rand) string {
	year := 1 + r.IntN(9998)
	switch r.IntN(8) {
	case 0:
		return "NULL"
	case 1, 2, 3:
		return quote(notableTimes[r.IntN(len(notableTimes))])
	case 4:
		year = 2020 + r.IntN(4)
	}
	day := time.Date(year, 1, 1+r.IntN(365), 0, 0, 0, 0, time.UTC)
	return quote(day.Add(time.Duration(r.Int64N(86400e6)) * time.Microsecond).Format("2006-01-02 15:04:05.999999"))
}

// timeQueries read the table times. ¤ stands for a random literal.
var timeQueries = []string{
	"SELECT id, wall, at, wall::text AS a, at::text AS b, to_jsonb(wall) AS c, to_jsonb(at) AS d FROM times",
	"SELECT id, wall < at AS a, wall = at AS b, at >= ¤ AS c, wall IN (¤, ¤) AS d, day <= at AS e FROM times",
	"SELECT id, wall::timestamptz AS a, at::timestamp AS b, day::timestamp AS c, day::timestamptz AS d FROM times",
	"SELECT id, at::text::timestamptz AS a, wall::text::timestamp AS b, at::timestamptz(2) AS c FROM times",
	"SELECT id, wall::date AS a, wall::time AS b FROM times WHERE isfinite(wall)",
	"SELECT id, coalesce(at, ¤) AS a, least(wall, ¤) AS b, nullif(at, ¤) AS c, isfinite(at) AS d FROM times",
	"SELECT id, wall + span AS a, at + span AS b, at - interval '1 mon 1 day 1 us' AS c, day + span AS d FROM times",
	"SELECT id, (at - wall)::text AS a, age(at, wall)::text AS b FROM times WHERE isfinite(at) AND isfinite(wall)",
	"SELECT id, at AT TIME ZONE 'Asia/Kolkata' AS a, wall AT TIME ZONE 'Europe/London' AS b FROM times",
	"SELECT id, date_trunc('hour', at) AS a, date_trunc('week', at) AS b, date_trunc('quarter', wall) AS c, " +
		"date_trunc('century', wall) AS d, date_trunc('decade', wall) AS e, date_bin('7 hours', wall, '2001-01-01') AS f FROM times",
	"SELECT id, extract(month FROM at) AS a, extract(second FROM wall) AS b, extract(dow FROM at) AS c, " +
		"extract(week FROM wall) AS d, extract(timezone FROM at) AS e, date_part('doy', at) AS f FROM times",
	"SELECT id, date_part('epoch', at) AS a, date_part('year', at) AS b, date_part('century', at) AS c, " +
		"date_part('isoyear', at) AS d, date_part('decade', at) AS e, date_part('millennium', at) AS f FROM times",
	"SELECT id, extract(epoch FROM at) AS a, extract(year FROM at) AS b FROM times WHERE isfinite(at)",
	"SELECT id, to_char(wall, 'YYYY-MM-DD HH24:MI:SS.US Dy IYYY IW CC J') AS a FROM times",
	"SELECT id FROM times WHERE at BETWEEN ¤ AND ¤ OR wall > ¤",
	"SELECT id FROM times WHERE at < now() AND wall > now() - interval '24 hours'",
	"SELECT wall, count(*) AS n, min(at) AS a, max(at) AS b, count(DISTINCT at) AS c FROM times GROUP BY wall",
	"SELECT date_trunc('year', at) AS a, count(*) AS n FROM times GROUP BY 1",
	"SELECT a.id, b.id AS other FROM times a JOIN times b ON a.wall = b.wall WHERE a.at > b.at",
	"SELECT id, rank() OVER (ORDER BY at DESC) AS a, lag(at) OVER (ORDER BY wall, id) AS b FROM times",
	"SELECT id, at FROM times ORDER BY at, id LIMIT 5",
}

func TestTimestampsOfAllYears(t *testing.T) {
	p := newPair(t)
	for seed := range soak.Seeds(2, 24) {
		r := rand.New(rand.NewPCG(seed, 0))
		fill := func(sql string) string {
			for strings.Contains(sql, "¤") {
				sql = strings.Replace(sql, "¤", randomTime(r), 1)
			}
			return sql
		}
		insert := func(first, count int) {
			var rows []string
			for id := first; id < first+count; id++ {
				day := time.Date(1+r.IntN(9998), 1, 1+r.IntN(365), 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
				span := fmt.Sprintf("%d mons %d days %d us", r.IntN(9)-4, r.IntN(61)-30, r.Int64N(1e11))
				rows = append(rows, fill(fmt.Sprintf("(%d, ¤, ¤, '%s', '%s')", id, day, span)))
			}
			p.run("INSERT INTO times VALUES " + strings.Join(rows, ", "))
		}
		p.run("SET TIME ZONE " + quote([]string{"America/New_York", "Europe/Berlin", "UTC"}[seed%3]))
		p.run("CREATE TABLE times (id int PRIMARY KEY, wall timestamp, at timestamptz, day date, span interval)")
		insert(0, 40)
		var queries []string
		for i, query := range timeQueries {
			queries = append(queries, fill(query))
			p.theirs.Run(fmt.Sprint("CREATE VIEW v", i, " AS ", queries[i]))
			p.ours.Run(fmt.Sprint("CREATE MATERIALIZED VIEW v", i, " AS ", queries[i]))
		}
		insert(40, 20)
		p.run(fill("UPDATE times SET at = ¤ WHERE id % 7 = 0; DELETE FROM times WHERE id % 5 = 0"))
		for i, query := range queries {
			for _, from := range []string{"(" + query + ")", fmt.Sprint("v", i)} {
				sql := "SELECT * FROM " + from + " q ORDER BY 1"
				if strings.Contains(query, "AS other") {
					sql += ", 2"
				}
				p.expectEqual(t, sql, query)
			}
		}
		p.run("DROP TABLE times CASCADE")
	}
}

// expectEqual reports the first value that differs between the servers.
func (p pair) expectEqual(t *testing.T, sql, label string) {
	t.Helper()
	got, want := ask(t, p.ours, sql), ask(t, p.theirs, sql)
	if got.err != nil || want.err != nil || len(got.values) != len(want.values) {
		t.Errorf("%s\n%s: got %d values and %v, want %d and %v", label, sql, len(got.values), got.err, len(want.values), want.err)
		return
	}
	for i, value := range got.values {
		if value != want.values[i] {
			row := i - i%len(got.names)
			t.Errorf("%s\n%s: got %q, want %q", label, sql, got.values[row:][:len(got.names)], want.values[row:][:len(got.names)])
			return
		}
	}
}

func TestDistantParametersAndCopy(t *testing.T) {
	p := newPair(t)
	p.run("SET TIME ZONE 'America/New_York'; CREATE TABLE t (at timestamptz PRIMARY KEY, wall timestamp, many timestamptz[])")
	observe := func(conn *pgclient.Conn) (seen []string) {
		query := func(sql string, arguments ...any) {
			rows, _ := conn.Query(t.Context(), sql, arguments...)
			for rows.Next() {
				seen = append(seen, fmt.Sprintf("%q", rows.RawValues()))
			}
			nodes.NoError(t, rows.Err())
		}
		last := time.Date(9999, 12, 31, 23, 59, 59, 999_999_000, time.UTC)
		infinity := pgtype.Timestamptz{InfinityModifier: pgtype.Infinity, Valid: true}
		for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec} { // binary and text
			conn.Run("DELETE FROM t")
			for _, at := range []any{time.Time{}, last, infinity} {
				query("INSERT INTO t VALUES ($1, $2, $3) RETURNING *", mode, at, last, []time.Time{{}, last})
				query("SELECT at, $1::timestamptz FROM t WHERE at = $1", mode, at)
			}
			query("SELECT at FROM t WHERE at = ANY ($1) AND wall > $2 ORDER BY at", mode, []time.Time{{}, last}, time.Time{})
		}
		for _, format := range []string{"text", "csv", "binary"} {
			var copied bytes.Buffer
			nodes.Must(conn.PgConn().CopyTo(t.Context(), &copied, "COPY (TABLE t ORDER BY at) TO STDOUT (FORMAT "+format+")"))
			seen = append(seen, fmt.Sprintf("%q", copied.String()))
			conn.Run("DELETE FROM t")
			nodes.Must(conn.PgConn().CopyFrom(t.Context(), &copied, "COPY t FROM STDIN (FORMAT "+format+")"))
		}
		query("TABLE t ORDER BY at")
		return seen
	}
	nodes.Equal(t, strings.Join(observe(p.ours), "\n"), strings.Join(observe(p.theirs), "\n"))
}

func TestDistantTimestampsInMirror(t *testing.T) {
	p := newPair(t)
	p.theirs.Run(`CREATE TABLE history (id int, ends timestamp, signed timestamptz NOT NULL, many timestamp[], PRIMARY KEY (id, ends));
INSERT INTO history VALUES (1, '9999-12-31', '0001-01-01', '{infinity}'), (1, '2026-01-01', '-infinity', '{0001-01-01}');
CREATE VIEW app_history AS TABLE history`)
	p.ours.Run("CREATE MIRROR app INCLUDING TYPES " + p.connectSource(t))
	p.awaitEqual(t, "TABLE app_history ORDER BY id, ends")
	p.run("CREATE VIEW current AS SELECT id, max(signed) FROM app_history WHERE ends > now() GROUP BY id")
	p.theirs.Run(`UPDATE history SET ends = 'infinity' WHERE ends = '9999-12-31';
INSERT INTO history VALUES (2, '3000-01-01 01:02:03.456789', 'infinity', NULL)`)
	p.awaitEqual(t, "TABLE app_history ORDER BY id, ends")
	p.awaitEqual(t, "TABLE current ORDER BY id")
}

// The clients of the native protocol know only a DATETIME, which has nanoseconds.
func TestNativeClientsGetTimestampsThatFit(t *testing.T) {
	node, conn, _ := twoSessions(t)
	conn.Run("CREATE TABLE t (id int PRIMARY KEY, at timestamptz)")
	s := node.DialDomain("shop")
	read := func(text string, arguments ...any) (string, error) {
		result, err := s.Stream(t.Context(), client.Statement{Domain: "shop", Text: text, Arguments: arguments})
		if err != nil {
			return "", err
		}
		defer result.Close()
		seen := result.Fields()[0].Type
		for {
			rows, err := result.Next(t.Context())
			if err == io.EOF {
				return seen, nil
			} else if err != nil {
				return seen, err
			}
			times := rows.Record.Column(0).(*array.Timestamp)
			seen += fmt.Sprint(" ", times.TimestampValues())
			rows.Release()
		}
	}

	schema := arrow.NewSchema([]arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int32}, {Name: "at", Type: arrow.FixedWidthTypes.Timestamp_ns},
	}, nil)
	record, _, err := array.RecordFromJSON(memory.DefaultAllocator, schema, strings.NewReader(`[{"id":1,"at":1500}]`))
	nodes.NoError(t, err)
	appender := nodes.Must(s.Append(t.Context(), "shop", "t"))
	defer appender.Close()
	nodes.NoError(t, appender.Append(record))
	nodes.Must(appender.Commit(t.Context()))
	precise := time.Unix(0, 1500)
	nodes.Equal(t, nodes.Must(read("SELECT at FROM t WHERE at = $1", precise)), "DATETIME [1000]")
	nodes.Equal(t, nodes.Must(read("SELECT $1::timestamptz", precise)), "DATETIME [1500]")
	nodes.Equal(t, nodes.Must(read("SELECT at FROM t WHERE at > $1", time.Time{})), "DATETIME [1000]")
	nodes.Contains(t, s.Do("SELECT at FROM t FORMAT JSON").Data, `"type":"DATETIME"`)

	conn.Run("INSERT INTO t VALUES (2, 'infinity')")
	_, err = read("SELECT at FROM t")
	nodes.Equal(t, client.Code(err), "value.range")
}

func TestSinksWriteTimestampsOfAllYears(t *testing.T) {
	w := nodes.NewWorkspace(t)
	conn := pgclient.CreateDatabase(t, w.Serve("--default-dialect=postgres"), "shop")
	conn.Run("CREATE TABLE t (id int PRIMARY KEY, at timestamptz)")
	conn.Run("CREATE EMITTER out FROM t TO FILE 'out.ndjson' ENCODE JSON")
	conn.Run("INSERT INTO t VALUES (1, '2026-03-01 09:30:00.25'), (2, '0001-01-01'), (3, 'infinity')")
	w.AwaitRows("out.ndjson", 3)
	got := strings.Fields(w.Fields("out.ndjson", "at"))
	slices.Sort(got)
	nodes.Equal(t, strings.Join(got, " "), "0001-01-01T00:00:00+00:00 2026-03-01T09:30:00.250+00:00 infinity")
}

func TestViewsFollowAClockThatIsCenturiesAway(t *testing.T) {
	p := newPair(t)
	p.run("CREATE TABLE t (at timestamptz PRIMARY KEY, day date)")
	p.run("INSERT INTO t VALUES ('infinity', '9999-12-31'), ('-infinity', '0001-01-01')")
	p.run("INSERT INTO t VALUES ('0001-01-01', NULL), ('9999-12-31', NULL)")
	for _, years := range []int{-2000, -1000, -301, -120, 120, 250, 1000, 7000} {
		// A row lies on each side of the limit, and its distance exceeds the duration of the test.
		limit := time.Now().AddDate(years, 0, 0)
		for _, days := range []int{-3, 3} {
			day := quote(limit.AddDate(0, 0, days).Format(time.DateOnly))
			p.run("INSERT INTO t VALUES (" + day + ", " + day + ")")
		}
		for _, condition := range []string{"at > now() + ¤", "now() + ¤ >= at", "day > current_date + ¤"} {
			condition = strings.Replace(condition, "¤", fmt.Sprintf("interval '%d years'", years), 1)
			p.theirs.Run("CREATE VIEW v AS SELECT at FROM t WHERE " + condition)
			p.ours.Run("CREATE MATERIALIZED VIEW v AS SELECT at FROM t WHERE " + condition)
			p.expectEqual(t, "SELECT * FROM v ORDER BY 1", condition)
			p.expectEqual(t, "SELECT at FROM t WHERE "+condition+" ORDER BY 1", condition)
			p.run("DROP VIEW v")
		}
	}
}

// Release 0.6 had only narrow timestamps. Its scripts depend on these properties of views.
func TestWideTimestampsKeepThePropertiesOfViews(t *testing.T) {
	w := nodes.NewWorkspace(t)
	conn := pgclient.CreateDatabase(t, w.Serve("--default-dialect=postgres"), "shop")
	conn.Run("CREATE TABLE t (id int PRIMARY KEY, at timestamptz NOT NULL, day date NOT NULL)")

	// The midnight of a date is a key like the date.
	conn.Run("CREATE VIEW daily AS SELECT day::timestamp AS midnight, count(*) AS n FROM t GROUP BY day")
	nodes.Contains(t, conn.Run("DESCRIBE VIEW daily"), "key: midnight")

	// The parts of a required time are required.
	conn.Run("CREATE VIEW parts AS SELECT id, extract(hour FROM at)::int, date_part('dow', day), at::time FROM t")
	if described := conn.Run("DESCRIBE VIEW parts"); strings.Contains(described, "nullable=yes") {
		t.Errorf("a column is nullable: %s", described)
	}

	// A union of event times closes windows, also if one of them is a date.
	w.Write("times.ndjson", `{"at":"2026-03-01T23:59:59.9999999Z"}`+"\n"+`{"at":"2026-03-05T00:00:00Z"}`+"\n")
	w.Write("days.ndjson", `{"day":"2026-03-01"}`+"\n"+`{"day":"2026-03-02"}`+"\n"+`{"day":"2026-03-06"}`+"\n")
	conn.Run(`BEGIN;
		CREATE TABLE times (at timestamptz, WATERMARK FOR at AS at) FROM FILE 'times.ndjson' FOLLOW DECODE JSON;
		CREATE TABLE days (day date, WATERMARK FOR day AS day) FROM FILE 'days.ndjson' FOLLOW DECODE JSON;
		CREATE MATERIALIZED VIEW events AS SELECT at FROM times UNION ALL SELECT day FROM days;
		CREATE MATERIALIZED VIEW midnights AS SELECT day::timestamp AS at FROM days;
		COMMIT`)
	nodes.Eventually(t, "the rows are stored", func() bool {
		return conn.Run("SELECT (SELECT count(*) FROM events) + (SELECT count(*) FROM midnights)") == "8"
	})

	// Views that start from stored rows take their event times from the wide columns.
	for input, want := range map[string]string{"events": "03-01 2,03-02 1", "midnights": "03-01 1,03-02 1"} {
		conn.Run("CREATE MATERIALIZED VIEW counted_" + input + " AS SELECT window_start, count(*) AS n " +
			"FROM TUMBLE(" + input + ", at, interval '1 day') GROUP BY 1 EMIT FINAL")
		nodes.Eventually(t, "two windows of "+input+" are closed", func() bool {
			const windows = "SELECT string_agg(to_char(window_start, 'MM-DD ') || n, ',' ORDER BY window_start) FROM counted_"
			return conn.Run(windows+input) == want
		})
	}
}

// The nervix of release 0.6 parses each listed definition, and does not know the type of wide timestamps.
func TestListedDefinitionsHaveReleasedTypes(t *testing.T) {
	w := nodes.NewWorkspace(t)
	conn := pgclient.CreateDatabase(t, w.Serve("--default-dialect=postgres"), "shop")
	conn.Run("CREATE TABLE t (at timestamp); CREATE VIEW v AS SELECT max(at) FROM t")
	listed := w.Nervix("--domain", "shop", "--format", "jsonl", "-c", "LIST SCHEMAS WITH DEFINITIONS").Must(t)
	nodes.Contains(t, listed, `"definition":"CREATE SCHEMA t (_op STRING, at DATETIME OPTIONAL, _rowid I64)"`)
	nodes.Contains(t, listed, `"exact_definition":"CREATE SCHEMA t (_op STRING, at WIDE_DATETIME OPTIONAL, _rowid I64)"`)
	nodes.Contains(t, w.Apply(w.Nervix("--domain", "shop", "export").Must(t)), "nothing to do")
}
