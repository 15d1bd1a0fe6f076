// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/query/querytest"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/test/kit/columns"
	"github.com/nervix-go/nervix/test/kit/require"
)

var (
	numberTypes = []string{
		"TINYINT", "SMALLINT", "INTEGER", "BIGINT", "UTINYINT", "USMALLINT", "UINTEGER", "UBIGINT", "REAL", "DOUBLE",
		"DECIMAL(30,2)",
	}
	orderedTypes = append(slices.Clip(numberTypes), "BOOLEAN", "TEXT", "TIMESTAMP", "DATE", "TIME")
	columnTypes  = append(slices.Clip(orderedTypes),
		"BLOB", "INTERVAL", "TEXT[]", "DOUBLE[2]", "STRUCT(a REAL, b TEXT)", "MAP(TEXT, BIGINT)")
)

// A comparison runs queries with finite operators and with machines. Its tables are a, a smaller b, and an empty
// one. Their columns k and v have the type under test, and n is a small integer. All three have nulls.
type comparison struct {
	*shop
	sqlType string
	// spills requires each query to use the disk under spillLimit.
	spills bool
}

// newComparison returns tables in which a third of the rows of a have the same k.
func newComparison(t *testing.T, sqlType string, rows int) *comparison {
	var script string
	for _, table := range []string{"a", "b", "empty"} {
		script += fmt.Sprintf("CREATE TABLE %s (id BIGINT PRIMARY KEY, k %s, v %[2]s, n BIGINT);", table, sqlType)
	}
	c := &comparison{shop: &shop{Snapshot: querytest.New(t, script), t: t, options: Options{Postgres: true}}, sqlType: sqlType}
	c.setHeap(1 << 40)
	c.PageRows = rows/7 + 1

	r := rand.New(rand.NewPCG(uint64(slices.Index(columnTypes, sqlType)), uint64(rows)))
	schema := construct.PartialSchema(c.Graph.StoredRelation("a").Schema)
	valueType, integer := schema.Field(1).Type, types.Of(types.I64)
	pool := append(columns.RandomValues(r, valueType, rows, false), equalValues(valueType)...)
	pick := func() any {
		switch r.IntN(10) {
		case 0:
			return nil
		case 1:
			return pool[len(pool)-1-r.IntN(5)]
		}
		return pool[r.IntN(len(pool))]
	}
	for table, count := range []int{rows, rows / 10} {
		values := make([][]any, 4)
		for _, id := range r.Perm(count) {
			row := []any{int64(id), pick(), pick(), int64(r.IntN(20))}
			if table == 0 && id%3 == 0 {
				row[1] = pool[0]
			}
			if r.IntN(10) == 0 {
				row[3] = nil
			}
			for i, value := range row {
				values[i] = append(values[i], value)
			}
		}
		var built []arrow.Array
		for i, columnType := range []types.Type{integer, valueType, valueType, integer} {
			built = append(built, columns.Build(columnType, values[i], 0))
		}
		c.Rows[[]ident.Name{"a", "b"}[table]] = array.NewRecordBatch(schema.Arrow(), built, int64(count))
	}
	return c
}

// equalValues returns values that are equal although their bytes differ, or that share a long prefix.
func equalValues(t types.Type) []any {
	switch t.Scalar {
	case types.F32, types.F64:
		return []any{0.0, math.Copysign(0, -1), math.NaN(), -math.NaN(), math.Inf(1)}
	case types.Interval:
		return []any{arrow.MonthDayNanoInterval{Months: 1}, arrow.MonthDayNanoInterval{Days: 30}}
	case types.String, types.Bytes:
		long := strings.Repeat("x", 300)
		return []any{long, long + "a", long + "b", long + "\x00"}
	}
	return nil
}

// An outcome is the sorted rows of a query, or only its error.
type outcome struct {
	rows     []string
	err      string
	usedDisk bool
}

// outcomeOf runs a plan. If partitioned is set, its operators start as if they had run out of memory.
func (c *comparison) outcomeOf(p *Plan, partitioned bool) outcome {
	r, err := p.newRun(c.Snapshot, nil)
	require.NoError(c.t, err)
	measured := &profile{stages: map[*sqlapi.Stage]*stageProfile{}}
	r.profile = measured
	for stage, operator := range p.operators {
		if partitioned && operator.storesRows {
			r.partitioned = append(r.partitioned, stage)
		}
	}
	rows, err := querytest.ReadAll(memaccount.NewContext(c.t.Context(), c.session), r)
	require.Equal(c.t, c.session.Held(), 0)
	if err != nil {
		return outcome{err: fmt.Sprint(codeOf(err), " ", err)}
	}
	slices.Sort(rows)
	return outcome{rows: rows, usedDisk: measured.peakDisk > 0}
}

// compare requires the outcome of the machines from the finite operators, both in memory and in partitions.
// It returns that outcome.
func (c *comparison) compare(text string) outcome {
	c.t.Helper()
	p, err := c.executor.Prepare(c.Graph, c.parse(text), c.options)
	if err != nil {
		c.t.Errorf("%s, with %s: %v", text, c.sqlType, err)
		return outcome{}
	}
	inMemory := c.outcomeOf(p, false)
	c.executor.MemoryLimit = spillLimit
	partitioned := c.outcomeOf(p, !c.spills)
	c.executor.MemoryLimit = 0
	if c.spills && !partitioned.usedDisk {
		c.t.Errorf("%s, with %s, does not spill", text, c.sqlType)
	}

	for _, operator := range p.operators {
		if operator.storesRows && operator.newFinite == nil {
			c.t.Errorf("%s, with %s, has no finite operator for its %s", text, c.sqlType, operator.node.Ref.Kind)
		}
		operator.newFinite = nil
	}
	want := c.outcomeOf(p, false)
	for mode, got := range map[string]outcome{"in memory": inMemory, "partitioned": partitioned} {
		if got.err == want.err && slices.Equal(got.rows, want.rows) {
			continue
		}
		same := 0
		for same < min(len(got.rows), len(want.rows)) && got.rows[same] == want.rows[same] {
			same++
		}
		c.t.Errorf("%s, with %s, %s:\n got %d rows %.300s %s\nwant %d rows %.300s %s", text, c.sqlType, mode,
			len(got.rows), strings.Join(got.rows[same:], " "), got.err,
			len(want.rows), strings.Join(want.rows[same:], " "), want.err)
	}
	return want
}

// compareRows is compare for queries that must succeed.
func (c *comparison) compareRows(texts ...string) {
	c.t.Helper()
	for _, text := range texts {
		if got := c.compare(text); got.err != "" {
			c.t.Errorf("%s, with %s: %s", text, c.sqlType, got.err)
		}
	}
}

func TestFiniteOperatorsWithEveryType(t *testing.T) {
	for _, sqlType := range columnTypes {
		c := newComparison(t, sqlType, 300)
		c.compareRows(
			"SELECT id, rank() OVER w, dense_rank() OVER w, row_number() OVER w, lag(v) OVER w, first_value(v) OVER w "+
				"FROM a WINDOW w AS (PARTITION BY k ORDER BY v DESC)",
			"SELECT n, row_number() OVER (ORDER BY k NULLS FIRST), count(v) OVER (ORDER BY k NULLS FIRST) FROM a",
			"FROM a QUALIFY row_number() OVER (PARTITION BY k ORDER BY v) <= 2",
			"SELECT *, rank() OVER (PARTITION BY n ORDER BY k DESC NULLS FIRST) AS r FROM a QUALIFY r <= 3",
			"SELECT *, dense_rank() OVER (PARTITION BY n ORDER BY k, v) AS r FROM a QUALIFY r <= 3",
			"SELECT k, count(*), count(v), count(DISTINCT v), sum(n), sum(DISTINCT n) FROM a GROUP BY k",
			"SELECT DISTINCT k, v FROM a",
			"SELECT count(*), count(k), count(DISTINCT k) FROM a",
			"FROM a JOIN b ON a.k IS NOT DISTINCT FROM b.k AND a.n = b.n",
			"FROM a FULL JOIN b ON a.k = b.k",
			"FROM a ANTI JOIN b ON a.k = b.v",
		)
		if slices.Contains(orderedTypes, sqlType) {
			c.compareRows(
				"SELECT k, min(v), max(v), arg_max(k, v), first(v), last(v) FROM a GROUP BY k",
				"SELECT n, min(v), max(v) FILTER (id > 100), min(k) FROM a GROUP BY n",
			)
		}
		if slices.Contains(numberTypes, sqlType) && sqlType != "REAL" { // some of these overflow
			c.compare("SELECT id, sum(v), avg(v) FROM a GROUP BY id")
			c.compare("SELECT n, sum(v) FROM a GROUP BY n")
			c.compare("SELECT n, avg(v) FROM a GROUP BY n")
		}
	}
}

// The partitions are longer than the pages in which package ranker computes the calls.
func TestFiniteWindowFunctions(t *testing.T) {
	c := newComparison(t, "SMALLINT", 4000)
	for _, calls := range []string{
		"row_number() OVER w, rank() OVER w, dense_rank() OVER w, percent_rank() OVER w, cume_dist() OVER w, ntile(7) OVER w",
		"lag(v, 3, 0) OVER w, lead(v) OVER w, lag(v IGNORE NULLS) OVER w, lead(v, 2 IGNORE NULLS) OVER w",
		"lag(v, n) OVER w, lead(v, 1500) OVER w",
		"sum(v) OVER w, avg(v::DOUBLE) OVER w, min(v) OVER w, count(v) FILTER (n > 3) OVER w",
		"first_value(v IGNORE NULLS) OVER w, nth_value(v, 1300) OVER w, last_value(v) OVER w",
		"sum(v) OVER (w ROWS BETWEEN 5 PRECEDING AND 2 FOLLOWING), max(v) OVER (w ROWS 1200 PRECEDING), rank() OVER w",
		"sum(v) OVER (w ROWS BETWEEN UNBOUNDED PRECEDING AND 3 PRECEDING), first_value(v) OVER (w ROWS 2 PRECEDING)",
		"sum(v) OVER (w RANGE BETWEEN 5 PRECEDING AND 1 FOLLOWING), count(*) OVER (w GROUPS 2 PRECEDING EXCLUDE TIES)",
		"sum(v) OVER (w ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING), count(DISTINCT v) OVER w",
		"median(v) OVER (w ROWS 9 PRECEDING), list(v) OVER (w ROWS 2 PRECEDING)",
	} {
		c.compareRows("SELECT id, " + calls + " FROM a WINDOW w AS (PARTITION BY n = 1 ORDER BY id // 3 DESC)")
	}

	// Spilled rows of this width come in several batches, which frames and peers span. A call must read the text,
	// or it would be computed after the window.
	const wide = ", md5(lag(s) OVER w) FROM (SELECT *, repeat(id::TEXT, 300) AS s FROM a) WINDOW w AS "
	c.compareRows(
		"SELECT id, ntile(7) OVER w, cume_dist() OVER w, lag(v, 1500) OVER w, lead(v, 900) OVER w, sum(v) OVER w"+
			wide+"(ORDER BY id // 3)",
		"SELECT id, rank() OVER w, lag(v) OVER w"+wide+"(PARTITION BY id // 5 ORDER BY n)",
		"SELECT id, rank() OVER w, dense_rank() OVER w"+wide+"(ORDER BY id // 1500)",
	)
	c.compareRows(
		"SELECT row_number() OVER () FROM a",
		"SELECT id, lag(v) OVER (ORDER BY id) FROM empty",
		"FROM (FROM empty ORDER BY v LIMIT 3)",
		"FROM (FROM a ORDER BY n DESC, v LIMIT 10 OFFSET 5)",
		"FROM (FROM a ORDER BY n FETCH FIRST 2 ROWS WITH TIES)",
		"SELECT DISTINCT ON (k) * FROM a ORDER BY k, n",
		"SELECT *, dense_rank() OVER (PARTITION BY n ORDER BY v) AS r FROM a QUALIFY r <= 30",
	)
}

func TestFiniteGroups(t *testing.T) {
	newComparison(t, "DOUBLE", 6000).compareRows(
		"SELECT n, sum(id / 7), avg(id / 3), stddev(id::DOUBLE), corr(id::DOUBLE, id / 9), bool_or(v > 0) FROM a GROUP BY n",
		"SELECT id, count(*), min(id::TEXT), max(v), any_value(k) FROM a GROUP BY id",
		"SELECT id // 2, max(repeat(n::TEXT, 200)), avg(DISTINCT n) FROM a GROUP BY 1",
		"SELECT repeat(id::TEXT, 50), count(*) FROM a GROUP BY 1",
		"SELECT n, approx_count_distinct(id), approx_quantile(id, 0.5) FROM a GROUP BY n",
		"SELECT n, k > 0, count(*) FROM a GROUP BY CUBE (n, k > 0) HAVING count(*) > 2",
		"SELECT count(*), count(DISTINCT k), sum(n), min(k::TEXT) FROM empty",
		"SELECT k, count(*) FROM empty GROUP BY k",
		"SELECT k FROM a EXCEPT SELECT v FROM b",
	)
}

func TestFiniteJoins(t *testing.T) {
	c := newComparison(t, "INTEGER", 600)
	for _, tables := range [][2]string{{"a", "b"}, {"b", "a"}, {"a", "empty"}, {"empty", "a"}} {
		for _, on := range []string{"x.id = y.id + 9", "x.n = y.id", "x.k = y.k", "x.n IS NOT DISTINCT FROM y.n AND x.v = y.v"} {
			for _, kind := range []string{"INNER", "LEFT", "RIGHT", "FULL", "SEMI", "ANTI"} {
				c.compareRows(fmt.Sprintf("FROM %s x %s JOIN %s y ON %s", tables[0], kind, tables[1], on))
			}
		}
		for _, on := range []string{"x.n = y.n AND x.v < y.v", "x.id = y.id AND x.n < y.n", "x.id + y.id = 70"} {
			for _, kind := range []string{"INNER", "LEFT", "RIGHT", "FULL"} {
				c.compareRows(fmt.Sprintf("FROM %s x %s JOIN %s y ON %s", tables[0], kind, tables[1], on))
			}
		}
	}
	c.compareRows(
		"SELECT count(*) FROM a, b",
		"SELECT a.id, b.id FROM a FULL JOIN b ON a.id % 3 = b.id % 3 AND a.n = b.n", // both have nulls in the second key
		"SELECT a.id, b.id FROM a LEFT JOIN b ON a.n > 5",                           // the pairs of a row span two results
		"SELECT id, md5(s || a.id) FROM a LEFT JOIN (SELECT n, repeat(id::TEXT, 2000) AS s FROM b) USING (n)",
		"SELECT id FROM a WHERE k IN (SELECT v FROM b)",
	)
}

func TestFiniteOperatorsFailLikeMachines(t *testing.T) {
	c := newComparison(t, "BIGINT", 300)
	const huge = "9223372036854775807 - id"
	for _, text := range []string{
		"SELECT n, sum(" + huge + ") FROM a GROUP BY n",
		"SELECT sum(DISTINCT " + huge + ") FROM a",
		"SELECT sum(" + huge + ") OVER (PARTITION BY n ORDER BY id) FROM a",
		"SELECT ntile(n - 5) OVER (ORDER BY id) FROM a",
		"SELECT sum(id) OVER (ORDER BY id ROWS n PRECEDING) FROM a",
		"SELECT rank() OVER (ORDER BY repeat('x', CASE id WHEN 7 THEN 17000 WHEN 8 THEN 16000 ELSE 1 END)) FROM a",
		"FROM a JOIN b ON a.n = b.n AND 1 // (a.id - b.id) > 0",
		"FROM a JOIN b ON 10 // a.n = b.n",
	} {
		if c.compare(text).err == "" {
			t.Errorf("%s does not fail", text)
		}
	}
}

// Most keys fit in a partition, but the frequent one needs a machine.
func TestFiniteOperatorsSpill(t *testing.T) {
	c := newComparison(t, "BIGINT", 24_000)
	c.spills, c.PageRows = true, 1024
	const wide = "(SELECT *, CASE WHEN id % 3 = 0 THEN 0 ELSE id // 4 END AS g, md5(id::TEXT) AS s FROM a)"
	c.compareRows(
		"SELECT s, sum(n) OVER (PARTITION BY g ORDER BY id) FROM "+wide,
		"FROM "+wide+" QUALIFY rank() OVER (PARTITION BY g ORDER BY n) <= 3",
		"SELECT g, count(DISTINCT s), min(s), sum(n) FROM "+wide+" GROUP BY g",
		"SELECT x.s, y.s FROM "+wide+" x FULL JOIN "+wide+" y ON x.g = y.id",
		"SELECT x.s, y.s FROM "+wide+" x FULL JOIN "+wide+" y ON x.id = y.g AND x.n > y.n",
	)
}

// The hash tables are so large that their lookups are collected in blocks. New keys still arrive then.
func TestFiniteOperatorsOnAllCores(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3))
	s := newShop(t)
	const probing = "(SELECT i, nullif(CASE WHEN i % 9 = 0 THEN i ELSE i % 40000 END, 7) AS k FROM range(130000) t(i))"
	const stored = "(SELECT j, nullif(j % 36000, 5) AS k FROM range(37000) t(j))"
	texts := []string{"SELECT 'a long text that is stored apart ' || k, k % 3, count(*), max(i) FROM " + probing + " GROUP BY ALL"}
	for _, kind := range []string{"FULL", "SEMI", "ANTI"} {
		texts = append(texts,
			fmt.Sprintf("FROM %s x %s JOIN %s y ON x.k + 1 = y.k", probing, kind, stored),
			fmt.Sprintf("FROM %s y %s JOIN %s x ON x.k + 1 = y.k", stored, kind, probing))
	}
	for _, text := range texts {
		runtime.GOMAXPROCS(1)
		want, err := s.query(text)
		require.NoError(t, err)
		runtime.GOMAXPROCS(3)
		got, err := s.query(text)
		require.NoError(t, err)
		if got != want {
			t.Errorf("%s has other rows, or another order, on several cores", text)
		}
	}
}

// The lookup block begins after the first results, when the query can no longer restart. So it must not count against
// the limit, which the hash table fits and the long keys of the last rows would exceed.
func TestLookupBlockIgnoresTheLimit(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3))
	s := newShop(t)
	s.executor.MemoryLimit = 5 << 20
	t.Setenv("TMPDIR", t.TempDir()+"/missing") // a join that spills has no such block
	const probing = "(SELECT CASE WHEN i < 70000 THEN (i * 9)::TEXT ELSE repeat('x', 2000) END AS k FROM range(80000) t(i))"
	s.expect("SELECT 1 FROM "+probing+" x SEMI JOIN range(37000) y(j) ON k = j::TEXT",
		strings.TrimSpace(strings.Repeat("1 ", 37000/9+1)))
}

// A partition must end within a batch of wide rows or large states, which alone would exceed the limit.
func TestFinitePartitionsOfWideRows(t *testing.T) {
	c := newComparison(t, "BIGINT", 400)
	c.spills, c.PageRows = true, 10
	c.compareRows(
		"SELECT md5(s), md5(lag(s) OVER (PARTITION BY id // 2 ORDER BY id)) "+
			"FROM (SELECT id, repeat(md5(id::TEXT), 250) AS s FROM a)",
		"SELECT id, percentile_linear_histogram(n, 50, 1000, 0, 20, '0s') FROM a GROUP BY id",
	)
}

// A machine stores rows that compare equal as copies of the first.
func TestFiniteRankingKeepsEqualValuesApart(t *testing.T) {
	newShop(t).expect("SELECT v::TEXT, rank() OVER (ORDER BY v) "+
		"FROM (VALUES (INTERVAL 1 MONTH), (INTERVAL 30 DAY)) t(v) ORDER BY 1", "1 month,1 30 days,1")
}

// The first rows of few partitions need little memory, however long the input is.
func TestFiniteLimitDropsRows(t *testing.T) {
	s := newShop(t)
	s.executor.MemoryLimit = 1 << 20
	t.Setenv("TMPDIR", t.TempDir()+"/missing")
	s.expect("SELECT sum(id), max(s) FROM (FROM large QUALIFY rank() OVER (PARTITION BY k ORDER BY id) <= 2)", "19900,text 99")
}
