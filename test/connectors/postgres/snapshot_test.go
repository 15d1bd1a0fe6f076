// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// snapshotIngestor returns a pipeline that writes the text of each event to the file `out`.
func snapshotIngestor(mode string) string {
	return `CREATE SCHEMA event (text STRING); CREATE RELAY events SCHEMA event UNBRANCHED;
CREATE INGESTOR feed FROM $SLOT SNAPSHOT ` + mode + ` DECODE TEXT TO events;
CREATE EMITTER save FROM events TO FILE 'out' ENCODE TEXT;`
}

// Each row of a snapshot must be current at its place among the changes.
func TestSnapshotOfAnIngestorBesideWrites(t *testing.T) {
	t.Parallel()
	r := newReplica(t, churnTable, "t")
	r.createSlot()
	release := r.hold("UPDATE t SET n = 1 WHERE k = 2;")
	r.apply(snapshotIngestor("") + "START;")
	r.AwaitResponse("d", "DESCRIBE INGESTOR feed", "has not ended")
	release()
	stop := r.churn(300)
	r.AwaitResponse("d", "DESCRIBE INGESTOR feed", "snapshot: complete")
	stop()
	r.awaitConfirmed()

	type row struct{ K, N int }
	type event struct {
		Op       string
		Row, Old *row
	}
	rows := map[int]*row{} // nil for a deleted one
	for _, e := range nodes.ReadRows[event](t, r.Path("out")) {
		if e.Old != nil {
			rows[e.Old.K] = nil
		}
		if e.Row == nil {
			continue
		}
		if known, ok := rows[e.Row.K]; ok && e.Op == "read" && (known == nil || *known != *e.Row) {
			t.Fatalf("read %v after %v", e.Row, known)
		}
		rows[e.Row.K] = e.Row
	}
	var lines []string
	for _, k := range slices.Sorted(maps.Keys(rows)) {
		if rows[k] != nil {
			lines = append(lines, fmt.Sprintf("%d|%d", k, rows[k].N))
		}
	}
	r.want("SELECT k, n FROM t ORDER BY k", strings.Join(lines, "\n"))
	nodes.Contains(t, r.do("DROP INGESTOR feed"), "slot '"+r.schema+"' is left behind")
}

func TestInterruptedChunkCountsOnceUnlessItChanges(t *testing.T) {
	t.Parallel()
	for counting, change := range map[string]string{"exact": "", "at least once": "UPDATE t SET n = 1 WHERE k = 130"} {
		t.Run(counting, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t, `CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 1500);
CREATE TABLE u (k int PRIMARY KEY); INSERT INTO u VALUES (1);
CREATE TABLE gate (text text); CREATE TABLE total (n bigint);
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE SQLSTATE '53000'; END$$;
CREATE TRIGGER closed BEFORE INSERT ON gate FOR EACH ROW WHEN (NEW.text LIKE '%"k":600,%') EXECUTE FUNCTION refuse();`, "t, u")
			r.apply(snapshotIngestor("MODE ACK PARALLEL MAX 100") + `CREATE EMITTER gate FROM events $INTO 'gate';
CREATE VIEW total AS SELECT COUNT(*) AS n FROM events; CREATE EMITTER e FROM total $INTO 'total'; START;`)
			// A loading view sends no results. But at most 100 rows are unacknowledged, so the view has stored
			// part of the chunk once row 600 reaches the gate.
			r.AwaitResponse("d", "DESCRIBE EMITTER gate", "53000")
			r.AwaitResponse("d", "DESCRIBE INGESTOR feed", "snapshot: running\nsnapshot rows: 128\n")
			r.Node.Kill()
			r.query("DROP TRIGGER closed ON gate;" + change)
			r.Serve()
			r.AwaitResponse("d", "DESCRIBE INGESTOR feed", "snapshot: complete\nsnapshot rows: 1501\n")
			nodes.Contains(t, r.do("DESCRIBE VIEW total"), "counting: "+counting)
			r.want(`SELECT count(DISTINCT text::jsonb #- '{row,n}') FROM gate WHERE text LIKE '{"op":"read"%'`, "1501")
			if change == "" {
				r.restart()
				r.query("INSERT INTO u VALUES (2)")
				r.awaitConfirmed()
				r.await("TABLE total", "1502")
			}
		})
	}
}

// BenchmarkSnapshot copies a table with a primary key into another database of the same server: first with
// COPY TO piped into COPY FROM, and then with a table and an emitter. CPU time and memory are those of the
// node and its connectors.
func BenchmarkSnapshot(b *testing.B) {
	for _, rows := range []int{1_000_000, 10_000_000} {
		b.Run(fmt.Sprint("rows=", rows), func(b *testing.B) { benchmarkSnapshot(b, rows) })
	}
}

func benchmarkSnapshot(b *testing.B, rows int) {
	const columns = "(n BIGINT PRIMARY KEY, customer VARCHAR, product VARCHAR, quantity INTEGER, " +
		"amount DECIMAL(12,2), at TIMESTAMPTZ)"
	r := newReplica(b, "CREATE TABLE t "+columns, "t")
	for first := 1; first < rows; first += 250_000 {
		r.query(fmt.Sprintf(`INSERT INTO t SELECT i, 'customer-' || i %% 9973, 'product number ' || i %% 499, i %% 17,
  i %% 100000 / 100.0, to_timestamp(1780000000 + i) FROM generate_series(%d, %[1]d + 249999) i`, first))
	}
	r.query("VACUUM ANALYZE t; CREATE DATABASE " + r.schema)
	defer r.query("DROP TABLE t; DROP DATABASE " + r.schema + " WITH (FORCE)")
	url := strings.Replace(r.URL, "/postgres?", "/"+r.schema+"?", 1)
	target := nodes.Must(pgconn.Connect(b.Context(), url))
	defer target.Close(b.Context())
	query := func(sql string) [][][]byte { return nodes.Must(target.Exec(b.Context(), sql).ReadAll())[0].Rows }
	query("CREATE TABLE t " + columns + "; CHECKPOINT")

	from, to := r.psql("-c", "COPY t TO STDOUT"), exec.Command(r.Psql, "-Xq", url, "-c", "COPY t FROM STDIN")
	to.Stdin = nodes.Must(from.StdoutPipe())
	start := time.Now()
	nodes.NoError(b, errors.Join(from.Start(), to.Run(), from.Wait()))
	baseline := time.Since(start)
	query("TRUNCATE t; CHECKPOINT")

	r.apply("CREATE CLIENT target TYPE POSTGRES CONFIG {" + addr(url) + "}; CREATE TABLE t " + columns +
		" FROM $SLOT SNAPSHOT TABLE 't'; CREATE EMITTER copier FROM t TO POSTGRES target INSERT TO TABLE 't';")
	before := nodes.CPUTime(b, r.Node.PID())
	start = time.Now()
	r.do("START")
	nodes.Within(b, 30*time.Minute, "the last row is copied", func() bool {
		time.Sleep(20 * time.Millisecond)
		return len(query(fmt.Sprint("SELECT n FROM t WHERE n = ", rows))) > 0
	})
	elapsed := time.Since(start)
	pids := append(r.Node.Drivers(), r.Node.PID())
	b.ReportMetric((nodes.CPUTime(b, pids...) - before).Seconds(), "nervix-cpu-s")
	nodes.Equal(b, string(query("SELECT count(*) FROM t")[0][0]), fmt.Sprint(rows))
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(baseline.Seconds(), "copy-s")
	b.ReportMetric(elapsed.Seconds(), "nervix-s")
	b.ReportMetric(baseline.Seconds()/elapsed.Seconds(), "x-copy")
	b.ReportMetric(nodes.PeakMemory(b, pids...), "peak-MiB")
}
