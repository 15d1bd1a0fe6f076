// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	plainEngine        = " ENGINE MergeTree ORDER BY id"
	deduplicatedEngine = plainEngine + " SETTINGS non_replicated_deduplication_window = 100"
	appended           = "id BIGINT NOT NULL, v TEXT NOT NULL"
)

// awaitAcknowledged waits until the emitter is done with that many lines.
func (f *fixture) awaitAcknowledged(lines int64) {
	f.t.Helper()
	nodes.Eventually(f.t, "the rows are acknowledged", func() bool { return f.Ingestor("items").Position.Line == lines })
}

func (f *fixture) wantUnmarked() {
	f.t.Helper()
	if text := f.Do("DESCRIBE EMITTER writer").Text; strings.Contains(text, "incomplete") {
		f.t.Errorf("the emitter is marked:\n%s", text)
	}
}

// copyingView returns a materialized view that copies the ids of the table.
func copyingView(name, engine string) string {
	return "CREATE MATERIALIZED VIEW $db." + name + engine + " AS SELECT id FROM $db.t"
}

// The views run in the order of their names, so one precedes the failing view and one follows it.
func TestViewThatFailsForARow(t *testing.T) {
	t.Parallel()
	const viewsMayLack, oneViewLacks = "its materialized views may lack", "a materialized view lacks the rows"
	for name, c := range map[string]struct{ table, views, database, mark string }{
		"plain":              {plainEngine, plainEngine, "", viewsMayLack},
		"plain views":        {deduplicatedEngine, plainEngine, "", viewsMayLack},
		"all deduplicate":    {deduplicatedEngine, deduplicatedEngine, "", oneViewLacks},
		"views are not seen": {deduplicatedEngine, plainEngine, "hidden_views", viewsMayLack},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			if c.database != "" {
				f.useDatabase(c.database, "narrow")
			}
			f.create("CREATE TABLE $db.t (id Int64, v String)"+c.table, "CREATE TABLE $db.`n.1` (id Int64)"+c.views,
				copyingView("a", c.views), copyingView("z", c.views),
				"CREATE MATERIALIZED VIEW $db.`m v` TO $db.`n.1` AS SELECT toInt64(v) AS id FROM $db.t")
			f.start(appended, toExisting)
			f.send(`{"id":1,"v":"1"}`, `{"id":2,"v":"private"}`)
			f.awaitAcknowledged(2)
			f.send(`{"id":3,"v":"3"}`)
			f.awaitAcknowledged(3)

			f.await("SELECT id FROM $db.t ORDER BY id", "1", "2", "3")
			for _, view := range []string{"a", "z"} {
				f.await("SELECT count() - uniqExact(id), max(id) FROM $db."+view, "0 3")
				if c.mark == oneViewLacks {
					f.await("SELECT count() FROM $db."+view, "3")
				}
			}
			text := f.AwaitDescribed("EMITTER writer", "incomplete: 1 missed change")
			nodes.Contains(t, text, c.mark, "CANNOT_PARSE_TEXT", ".`m v`")
			if strings.Contains(text+f.Node.Log(), "private") {
				t.Error("a value is shown")
			}
		})
	}
}

func TestViewThatFailsForEveryInsert(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "CREATE TABLE $db.t (id Int64, v String)"+plainEngine, copyingView("a", plainEngine),
		"CREATE TABLE $db.full (id Int64)"+plainEngine+" SETTINGS max_parts_in_total = 0", copyingView("m", " TO $db.full"))
	f.start(appended, toExisting)
	f.send(`{"id":1,"v":""}`)
	f.AwaitDescribed("EMITTER writer", "TOO_MANY_PARTS (code 252) in the materialized view")
	f.sql("ALTER TABLE $db.full RESET SETTING max_parts_in_total")
	f.awaitAcknowledged(1)
	f.await("SELECT (SELECT count() FROM $db.t), (SELECT count() FROM $db.a), (SELECT count() FROM $db.full)", "1 1 1")
	f.wantUnmarked()
}

// After such an error the table may lack the rows, so the insert is repeated, but only once.
func TestViewThatRunsOutOfMemory(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "CREATE TABLE $db.t (id Int64, v String)"+plainEngine,
		"CREATE MATERIALIZED VIEW $db.m"+plainEngine+" AS SELECT id FROM $db.t")
	var inserts atomic.Int32
	f.proxy(func(w http.ResponseWriter, body []byte, forward forwardFunc) {
		if inserts.Add(1) > 1 {
			forward(w, body)
			return
		}
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = io.WriteString(w, "Code: 241. DB::Exception: no memory: while pushing to view d.m. (MEMORY_LIMIT_EXCEEDED)")
	})
	f.start(appended, toExisting)
	f.send(`{"id":1,"v":""}`)
	f.awaitAcknowledged(1)
	f.await("SELECT id FROM $db.t", "1")
	f.AwaitDescribed("EMITTER writer", "an insert was repeated once")
}

func TestViewWhoseJoinedTableIsMissing(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "CREATE TABLE $db.t (id Int64, v String)"+plainEngine, "CREATE TABLE $db.j (id Int64)"+plainEngine,
		copyingView("m", plainEngine)+" JOIN $db.j USING id", "DROP TABLE $db.j")
	f.start(appended, toExisting)
	f.send(`{"id":1,"v":""}`)
	f.awaitAcknowledged(1)
	f.await("SELECT id FROM $db.t", "1")
	f.AwaitDescribed("EMITTER writer", "its materialized views may lack")
}

// No view can be filled again from a Null table, so its good rows must not be given up.
func TestViewOfANullTable(t *testing.T) {
	t.Parallel()
	for name, otherView := range map[string]string{"alone": "", "plain": plainEngine, "deduplicated": deduplicatedEngine} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, "CREATE TABLE $db.t (id Int64, v String) ENGINE Null",
				"CREATE TABLE $db.n (id Int64)"+deduplicatedEngine,
				"CREATE MATERIALIZED VIEW $db.m TO $db.n AS SELECT toInt64(v) AS id FROM $db.t")
			if otherView != "" {
				f.create(copyingView("a", otherView))
			}
			f.start(appended, toExisting)
			f.send(`{"id":1,"v":"1"}`, `{"id":2,"v":"x"}`, `{"id":3,"v":"3"}`)
			if otherView == "" {
				f.await("SELECT id FROM $db.n ORDER BY id", "1", "3")
				f.AwaitDescribed("EMITTER writer", "incomplete: 1 skipped row;")
				return
			}
			f.AwaitDescribed("EMITTER writer", "wait until you alter the view")
			f.sql("ALTER TABLE $db.m MODIFY QUERY SELECT toInt64OrZero(v) AS id FROM $db.t")
			f.await("SELECT id FROM $db.n ORDER BY id", "0", "1", "3")
			if otherView == plainEngine {
				f.await("SELECT uniqExact(id), count() <= 6 FROM $db.a", "3 1")
				f.AwaitDescribed("EMITTER writer", "rows may count twice")
				return
			}
			f.await("SELECT count() FROM $db.a", "3")
			f.wantUnmarked()
		})
	}
}

// The server cannot hold all partitions of this insert in memory at once.
func TestManyPartitionsWithLittleMemory(t *testing.T) {
	t.Parallel()
	const partitions = 40
	f := newFixture(t, "CREATE TABLE $db.t (id Int64, v String, INDEX i v TYPE minmax)"+plainEngine+" PARTITION BY id")
	f.profile = "max_memory_usage=30000000&max_untracked_memory=0"
	f.proxy(func(w http.ResponseWriter, body []byte, forward forwardFunc) { forward(w, body) })
	var rows []string
	for id := range partitions {
		rows = append(rows, fmt.Sprintf(`{"id":%d,"v":""}`, id))
	}
	f.start(appended, toExisting)
	f.send(rows...)
	f.awaitAcknowledged(partitions)
	f.await("SELECT count() FROM $db.t", fmt.Sprint(partitions))
	f.wantUnmarked()
}

func TestLostResponseAndViews(t *testing.T) {
	t.Parallel()
	for name, viewEngine := range map[string]string{"deduplicated": deduplicatedEngine, "plain": plainEngine} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, "CREATE TABLE $db.t (id Int64, v Int64, "+engine+"ORDER BY id", copyingView("a", viewEngine))
			// The request carries the settings, so that those of an older server or a profile do not matter.
			f.profile = "deduplicate_blocks_in_dependent_materialized_views=0&deduplicate_insert=disable"
			var inserts atomic.Int32
			f.proxy(func(w http.ResponseWriter, body []byte, forward forwardFunc) {
				if inserts.Add(1) > 1 {
					forward(w, body)
					return
				}
				forward(httptest.NewRecorder(), body)
				panic(http.ErrAbortHandler)
			})
			f.start(keyed, toExisting)
			f.send(`{"id":1,"v":1}`)
			f.awaitAcknowledged(1)
			f.await(current, "1 1")
			if viewEngine == plainEngine {
				f.AwaitDescribed("EMITTER writer", "rows may count twice")
				return
			}
			f.await("SELECT count() FROM $db.a", "1")
			f.wantUnmarked()
		})
	}
}

// The sorting key and the index are computed for one partition after another.
func TestAnyErrorOfARowSkipsOnlyThatRow(t *testing.T) {
	t.Parallel()
	f := newFixture(t, `CREATE TABLE $db.t (id Int64, v String,
  unit Int64 MATERIALIZED toInt64(100 / (id - 2)),
  pattern UInt8 MATERIALIZED match('', if(id = 4, '(', '')),
  CONSTRAINT short CHECK length(v) < 10,
  INDEX number toInt64(v) TYPE minmax)
ENGINE MergeTree PARTITION BY id ORDER BY intDiv(1, id - 9)`, copyingView("a", plainEngine))
	var rows []string
	for id := 1; id <= 13; id++ {
		v := map[int]string{6: ": while pushing to view a.b.", 12: "x"}[id]
		rows = append(rows, fmt.Sprintf(`{"id":%d,"v":"0%s"}`, id, v))
	}
	f.start(appended, toExisting)
	f.send(rows...)
	f.awaitAcknowledged(13)
	for _, table := range []string{"t", "a"} {
		f.await("SELECT arraySort(groupArray(id)) FROM $db."+table, "[1,3,5,7,8,10,11,13]")
	}
	f.AwaitDescribed("EMITTER writer", "incomplete: 5 skipped rows;")
}

// Row 3 fails in the view, and row 6 in the index of its partition, which follows other partitions.
func TestPartitionedRollupOfANullTable(t *testing.T) {
	t.Parallel()
	const engine = " (id Int64, total Int64, INDEX i intDiv(1, id - 6) TYPE minmax) " +
		"ENGINE SummingMergeTree PARTITION BY id ORDER BY id"
	const rollup = " AS SELECT id, sum(toInt64(v)) AS total FROM $db.t GROUP BY id ORDER BY id"
	for name, statements := range map[string][]string{
		"target":      {"CREATE TABLE $db.n" + engine, "CREATE MATERIALIZED VIEW $db.m TO $db.n" + rollup},
		"inner table": {"CREATE MATERIALIZED VIEW $db.m" + engine + rollup},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, "CREATE TABLE $db.t (id Int64, v String) ENGINE Null")
			f.create(statements...)
			f.start(appended, toExisting)
			f.send(`{"id":1,"v":"1"}`, `{"id":2,"v":"1"}`, `{"id":3,"v":"x"}`)
			f.awaitAcknowledged(3)
			f.send(`{"id":4,"v":"1"}`, `{"id":5,"v":"1"}`, `{"id":6,"v":"1"}`, `{"id":7,"v":"1"}`)
			f.awaitAcknowledged(7)
			f.await("SELECT id, sum(total) FROM $db.m GROUP BY id ORDER BY id", "1 1", "2 1", "4 1", "5 1", "7 1")
			f.AwaitDescribed("EMITTER writer", "incomplete: 2 skipped rows;")
		})
	}
}
