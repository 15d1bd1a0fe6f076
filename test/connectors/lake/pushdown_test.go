// SPDX-License-Identifier: Apache-2.0

package lake

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// writeSorted writes ten row groups of ten rows. All columns but junk, which is not UTF-8, ascend.
func writeSorted(t *testing.T) (dir string) {
	dir = inputDir(t)
	python(t, `import os
rows = range(100)
os.mkdir("%s/in/part=7")
pq.write_table(pa.table({
    "n": pa.array([i - 50 for i in rows], pa.int8()), "u": pa.array([2**31 - 45 + i for i in rows], pa.uint32()),
    "f": [float("nan") if i == 3 else (i - 49) / 2 for i in rows], "s": [f"{i:02}" if i < 95 else "\u00e9" for i in rows],
    "at": pa.array([i * 1000 for i in rows], pa.timestamp("ms")), "sparse": [i if i > 84 else None for i in rows],
    "junk": [b"\xff"] * 100,
}), "%[1]s/in/part=7/a.parquet", row_group_size=10)`, dir)
	return dir
}

func TestParquetSkipsRowGroupsAndColumns(t *testing.T) {
	t.Parallel()
	dir := writeSorted(t)
	cases := []struct {
		clauses      string
		groups, rows int // that are read, and that pass
	}{
		{"FILTER WHERE n < -40 TO @", 1, 10},
		{"FILTER WHERE -40 >= n TO @", 2, 11},
		{"FILTER WHERE n > 39 OR n = -1 TO @", 2, 11},
		{"FILTER WHERE n BETWEEN 9 AND 10 AND n % 2 = 0 TO @", 2, 1},
		{"FILTER WHERE n NOT BETWEEN 9 AND 10 AND n NOT IN (1) AND n != 2 TO @", 10, 96},
		{"FILTER WHERE n = 1 OR n % 10 = 0 TO @", 10, 11},
		{"FILTER WHERE n IN (-50, 49) TO @", 2, 2},
		{"FILTER WHERE n IN (" + strings.Repeat("5, ", 70) + "20, -1) TO @", 4, 3},
		{"FILTER WHERE u >= 2147483648 TO @", 6, 55},
		{"FILTER WHERE f >= -0.0 TO @", 6, 51},
		{"FILTER WHERE s > 'z' OR s IN ('10') TO @", 2, 6},
		{"FILTER WHERE sparse > 0 TO @", 2, 15},
		{"FILTER WHERE sparse IS NULL TO @", 10, 85},
		{"FILTER WHERE part = 8 TO @", 0, 0},
		{"FILTER WHERE part = 7 TO @ WHERE n >= 40 TO @ WHERE n < -45", 2, 15},
		{"TO @ SET n = input.n + 50 WHERE output.n >= 90", 10, 10},
		{"TIMESTAMP AT at FILTER WHERE at >= '1970-01-01T00:01:19Z' AND n > 45 TO @", 3, 4},
	}
	statements := []string{"CREATE SCHEMA number (n I64)"}
	for i, c := range cases {
		name := fmt.Sprint("r", i)
		statements = append(statements, strings.ReplaceAll("CREATE RELAY @ SCHEMA number UNBRANCHED;"+
			"CREATE INGESTOR from_@ FROM FILE 'in/*/*' DECODE USING pq "+c.clauses+";"+
			"CREATE EMITTER to_@ FROM @ TO FILE '@.json' ENCODE JSON", "@", name))
	}
	const fields = "n I64, u I64, f F64, s STRING, at DATETIME, sparse I64 OPTIONAL, junk STRING, part I64"
	done := mustRun(t, dir, program(fields, statements...))
	for i, c := range cases {
		summary := fmt.Sprintf("from_r%d: status=finished read=%d rejected=0", i, 10*c.groups+10-c.groups)
		written, _ := os.ReadFile(fmt.Sprintf("%s/r%d.json", dir, i))
		if rows := strings.Count(string(written), "\n"); rows != c.rows || !strings.Contains(done.Stdout, summary) {
			t.Errorf("%s: %d rows, want %d and %q", c.clauses, rows, c.rows, summary)
		}
	}
	if t.Failed() {
		t.Log(done.Stdout)
	}
}

func TestQuerySkipsWhatNoReaderNeeds(t *testing.T) {
	t.Parallel()
	done := mustRun(t, writeSorted(t), program("n I64",
		"CREATE TABLE sorted (s VARCHAR, n BIGINT) FROM FILE 'in/*/*' DECODE PARQUET",
		"CREATE VIEW few AS SELECT n FROM sorted WHERE n >= 48 UNION ALL SELECT n FROM sorted WHERE s = '60'",
		"CREATE EMITTER writer FROM few TO FILE 'out' ENCODE JSON"))
	nodes.Contains(t, done.Stdout, "read=28 ")
	nodes.Contains(t, done.Stdout, "emitted=3 ")
}

// In SQL, NaN exceeds all numbers, but statistics leave it out. The first row group has one.
func TestQuerySkipsRowGroupsWithoutNaN(t *testing.T) {
	t.Parallel()
	count, summary := querySingleValue(t, writeSorted(t), "SELECT count(*) FROM 'in/*/*' WHERE f > 24",
		"--data", "data", "--format", "text", "--verbose")
	nodes.Equal(t, count, "3")
	nodes.Contains(t, summary, "read=28 ")
}

// A nested column makes the lake connectors describe a file. Without it, nervixd reads the footer itself.
func TestFlatSchemasAreDescribedAlike(t *testing.T) {
	t.Parallel()
	dir := inputDir(t)
	python(t, `import duckdb, os
os.chdir("%s")
types = "BOOL INT BIGINT REAL DOUBLE TEXT DATE TIMESTAMP TIMESTAMPTZ TIMESTAMP_NS TIMESTAMP_MS DEC(4,4) DEC(15,2) DEC(38)"
columns = ", ".join(f'NULL::{t} AS "c {i}"' for i, t in enumerate(types.split()))
for name, extra in ("flat", ""), ("nested", ", [1] AS list"):
    duckdb.sql(f"COPY (SELECT {columns}{extra}) TO 'duckdb-{name}.parquet'")
    pq.write_table(pq.read_table(f"duckdb-{name}.parquet"), f"arrow-{name}.parquet")`, dir)
	for _, writer := range []string{"duckdb", "arrow"} {
		flat, _ := querySingleValue(t, dir, "DESCRIBE '"+writer+"-flat.parquet'")
		nested, _ := querySingleValue(t, dir, "DESCRIBE '"+writer+"-nested.parquet'")
		nodes.Equal(t, flat+"\nlist,LIST<INTEGER>", nested)
	}
}
