// SPDX-License-Identifier: Apache-2.0

package lake

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

type catalogHandler = func(w http.ResponseWriter, r *http.Request, next http.Handler)

// copied is a node that copies the table items, which reads what send appends, to an Iceberg table.
type copied struct {
	*nodes.NodeSession
	t      testing.TB
	server *servers.Server
	table  string
	// handle, if not nil, gets all requests to the catalog, and intercept the next commit of rows.
	handle    catalogHandler
	intercept chan catalogHandler
	commits   atomic.Int64 // attempts to commit rows
}

func newCopied(t testing.TB) *copied {
	c := &copied{t: t, server: server(t), table: "ns." + unique(), intercept: make(chan catalogHandler, 1)}
	python(t, "catalog()")
	return c
}

// emitter returns the emitter writer. clauses follow the table's name, and mode follows MODE.
func (c *copied) emitter(from, clauses, mode string) string {
	return "CREATE EMITTER writer FROM " + from + " TO ICEBERG ON S3 s TABLE '" + c.table + "' " + clauses +
		" CATALOG c COMMIT EACH 5ms MODE " + mode + retry
}

func (c *copied) start(columns string, statements ...string) {
	c.t.Helper()
	c.NodeSession = startNode(c.t)
	nodes.WriteFile(c.t, c.Node.Root+"/in", nil)
	c.Script("CREATE DOMAIN d", "USE d", s3Client(c.server, c.server.Password),
		catalogClient(proxy(c.t, c.server, c.serveCatalog)),
		"CREATE TABLE items ("+columns+") FROM FILE 'in' FOLLOW DECODE JSON")
	c.Do(strings.Join(append(statements, "START"), ";\n"))
}

func (c *copied) serveCatalog(w http.ResponseWriter, r *http.Request, next http.Handler) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	handle := c.handle
	if bytes.Contains(body, []byte(`"added-files-size"`)) && !bytes.Contains(body, []byte(`"replace"`)) {
		defer c.commits.Add(1)
		select {
		case handle = <-c.intercept:
		default:
		}
	}
	if handle == nil {
		next.ServeHTTP(w, r)
	} else {
		handle(w, r, next)
	}
}

func (c *copied) send(rows ...string) {
	nodes.AppendFile(c.t, c.Node.Root+"/in", strings.Join(rows, "\n")+"\n")
}

// commit sends rows and waits for the next commit.
func (c *copied) commit(rows ...string) {
	c.t.Helper()
	before := c.commits.Load()
	c.send(rows...)
	nodes.Eventually(c.t, "a commit", func() bool { return c.commits.Load() > before })
}

// await waits until both readers find the rows, as JSON with sorted members and without nulls.
func (c *copied) await(want ...string) {
	c.t.Helper()
	var got []string
	var failure error
	defer func() {
		if c.t.Failed() {
			c.t.Logf("got  %s\nwant %s\n%v", got, want, failure)
		}
	}()
	slices.Sort(want)
	nodes.Eventually(c.t, "the copy is equal", func() bool {
		rows, err := c.server.IcebergRows(c.t, "lake", c.table)
		got, failure = nil, err
		for _, row := range rows {
			maps.DeleteFunc(row, func(_ string, value any) bool { return value == nil })
			got = append(got, string(nodes.Must(json.Marshal(row))))
		}
		slices.Sort(got)
		return err == nil && slices.Equal(got, want)
	})
}

// python runs code in which t is the table.
func (c *copied) python(code string) string {
	c.t.Helper()
	return python(c.t, "t = catalog().load_table(%q)\n%s", c.table, code)
}

const keyed = "id BIGINT PRIMARY KEY, v VARCHAR"

// The values must also survive a compaction, which the delete causes.
func TestUpsertTypesAtTheirExtremes(t *testing.T) {
	t.Parallel()
	c := newCopied(t)
	c.table = unique() + ".created"
	c.start(`a BIGINT, b DECIMAL(20,0), c DECIMAL(38,10), d REAL, e DOUBLE, f BOOLEAN, g DATE, h TIMESTAMP, i BLOB,
		j VARCHAR, k BIGINT[], l STRUCT(x DATE), m MAP(VARCHAR, INTEGER), n TIME, PRIMARY KEY (j, a, b, c, f, g, h, i)`,
		c.emitter("items", "CREATE IF MISSING", "ACK"))
	nines := strings.Repeat("9", 28) + "." + strings.Repeat("9", 10)
	least := `{"a":-9223372036854775808,"b":"0","c":"-` + nines + `","d":-3.4028234663852886e+38,"e":5e-324,"f":false,` +
		`"g":"0001-01-01","h":"1677-09-21 00:12:43.145225+00:00","i":"","j":"","k":[],"m":[]}`
	greatest := `{"a":9223372036854775807,"b":"18446744073709551615","c":"` + nines + `","d":"nan",` +
		`"e":1.7976931348623157e+308,"f":true,"g":"9999-12-31","h":"2262-04-11 23:47:16.854775+00:00","i":"00ff",` +
		`"j":"\u0000` + strings.Repeat("😀", 70) + `","k":[1,null],"l":{"x":"9999-12-31"},"m":[["a",1]],"n":"23:59:59"}`
	third := strings.Replace(least, `"j":""`, `"j":"x"`, 1)
	input := strings.NewReplacer("00ff", "AP8=", "nan", "NaN", `[["a",1]]`, `{"a":1}`, `"m":[]`, `"m":{}`).Replace
	deleted := func(row string) string { return `{"__deleted":true,` + input(row)[1:] }
	c.commit(input(least), input(greatest), input(third))
	c.await(least, greatest, third)
	c.commit(deleted(third))
	nodes.Eventually(t, "a compaction", func() bool {
		return c.python("print(t.current_snapshot().summary['total-records'])") == "2"
	})
	c.await(least, greatest)
	equal(t, c.python("print(*[f.field_type for f in t.schema().fields[:11]], len(t.schema().identifier_field_ids))"),
		"long decimal(20, 0) decimal(38, 10) float double boolean date timestamptz binary string list<long> 8")
	c.commit(deleted(least), deleted(greatest))
	c.await()
}

// Other sinks have left the old row if an update changed its partition (flink-cdc#4536), a delete had only the
// key (iceberg-kafka-connect#318), or the table was partitioned by day (iceberg-python#3758). Here the
// table also starts with a duplicate (iceberg-kafka-connect#341), in an older spec and with a narrower key.
func TestUpsertsAcrossPartitions(t *testing.T) {
	t.Parallel()
	c := newCopied(t)
	python(t, `from pyiceberg import transforms, types
t = catalog().create_table(%q, pa.schema([("old", pa.int32()), ("v", pa.string()), ("d", pa.date32()), ("n", pa.int32())]))
t.append(pa.table({"old": pa.array([-1, -1, 9], pa.int32())}))
with t.update_schema() as u: u.update_column("old", types.LongType())
with t.update_schema() as u: u.rename_column("old", "id")
with t.update_spec() as u:
    u.add_identity("v").add_field("d", transforms.DayTransform(), "day").add_field("id", transforms.BucketTransform(2), "b")
`, c.table)
	c.start(keyed+", d DATE, n BIGINT", c.emitter("items", "", "ACK"))
	rows := []string{`{"id":-1,"v":""}`, `{"id":2,"v":"null"}`, `{"id":3}`, `{"d":"1969-12-31","id":4,"v":"a"}`}
	c.commit(rows...)
	c.await(append(rows, `{"id":9}`)...)
	c.commit(`{"id":-1,"v":"b"}`, `{"id":2}`, `{"id":3,"v":"b","n":3000000000}`, `{"id":4,"__deleted":true}`)
	rows = []string{`{"id":-1,"v":"b"}`, `{"id":2}`, `{"id":3,"v":"b"}`, `{"id":9}`}
	c.await(rows...)
	nodes.Contains(t, c.AwaitDescribed("EMITTER writer", `column "n" is out of range`), "incomplete")
	equal(t, c.python(`print(len(t.scan(row_filter="v = ''").to_arrow()), t.current_snapshot().summary['total-records'])`),
		"0 10")

	c.python(`t.transaction().set_properties({"nervix.maintenance": "true"}).commit_transaction()`)
	c.Restart()
	nodes.Eventually(t, "a compaction", func() bool {
		return c.python("print(t.current_snapshot().summary['total-records'])") == "6"
	})
	c.await(rows...)
}

func TestUpsertsWithUnusualKeys(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ query, values, first, second string }{
		"null":  {"SELECT v, count(*) AS n FROM items GROUP BY v", "", `{"n":1}|{"n":1,"v":""}`, `{"n":1,"v":""}|{"n":2}`},
		"empty": {"SELECT count(*) AS n FROM items", "", `{"n":2}`, `{"n":3}`},
		"names": {"SELECT v IS NULL AS k, count(*) AS n FROM items GROUP BY 1", "VALUES {'A.b c' = input.k, '*é' = input.n}",
			`{"*é":1,"A.b c":false}|{"*é":1,"A.b c":true}`, `{"*é":1,"A.b c":false}|{"*é":2,"A.b c":true}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCopied(t)
			c.start(keyed, "CREATE VIEW w AS "+test.query, c.emitter("w", "CREATE IF MISSING "+test.values, "EXACTLY ONCE"))
			c.commit(`{"id":1}`, `{"id":2,"v":""}`)
			c.await(strings.Split(test.first, "|")...)
			c.commit(`{"id":3}`)
			c.await(strings.Split(test.second, "|")...)
		})
	}
}

func TestUpsertFaults(t *testing.T) {
	t.Parallel()
	c := newCopied(t)
	var catalog lossyCatalog
	c.handle = catalog.handle
	python(t, `catalog().create_table(%q, pa.schema([("id", pa.int32())]))`, c.table)
	c.start(keyed, c.emitter("items", "CREATE IF MISSING", "ACK"))
	c.commit(`{"id":1}`, `{"id":2}`, `{"id":3}`, `{"id":4294967297}`)
	c.await(`{"id":1}`, `{"id":2}`, `{"id":3}`)
	c.AwaitDescribed("EMITTER writer", "pending changes: 1")
	c.python("from pyiceberg import types\nwith t.update_schema() as u: u.update_column('id', types.LongType())")
	c.await(`{"id":1}`, `{"id":2}`, `{"id":3}`, `{"id":4294967297}`)

	// Another writer compacts, so the positions of the commit are outdated.
	c.intercept <- func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		_, err := try(fmt.Sprintf("catalog().load_table(%q).overwrite(scan(%[1]q).sort_by([('id', 'descending')]))", c.table))
		if err != nil {
			t.Error(err)
		}
		next.ServeHTTP(w, r)
	}
	c.commit(`{"id":1,"v":"a"}`, `{"id":4294967297,"__deleted":true}`)
	c.await(`{"id":1,"v":"a"}`, `{"id":2}`, `{"id":3}`)

	// The response is lost.
	c.intercept <- func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		next.ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusGatewayTimeout)
	}
	c.commit(`{"id":1,"v":"b"}`)
	c.await(`{"id":1,"v":"b"}`, `{"id":2}`, `{"id":3}`)

	// The catalog loses a commit after the sink has read it back.
	catalog.dropNextCommit(1)
	c.commit(`{"id":1,"v":"c"}`, `{"id":2,"__deleted":true}`)
	c.commit(`{"id":3,"v":"c"}`)
	c.await(`{"id":1,"v":"c"}`, `{"id":3,"v":"c"}`)

	// A rollback brings back the old row of key 3, which the sink had seen as deleted.
	c.python("t.manage_snapshots().rollback_to_snapshot(t.current_snapshot().parent_snapshot_id).commit()")
	c.commit(`{"id":3,"v":"d"}`)
	c.await(`{"id":1,"v":"c"}`, `{"id":3,"v":"d"}`)

	c.server.DropIcebergTable(t, "lake", c.table)
	c.send(`{"id":5}`)
	c.AwaitDescribed("EMITTER writer", "was dropped")
	c.Script("STOP", "RESET INGESTOR items", "START")
	c.await(`{"id":1,"v":"c"}`, `{"id":3,"v":"d"}`, `{"id":5}`)
}

// Random changes and kills go through compactions and expiry. In the end, no delete file may dangle (iceberg#6126,
// #5058), the files of a tag must remain (iceberg#10982), and all others must be gone (iceberg-python#2604).
func TestUpsertsWithMaintenance(t *testing.T) {
	t.Parallel()
	for seed := range soak.Seeds(1, 20) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			random, c := rand.New(rand.NewPCG(seed, 0)), newCopied(t)
			c.start(keyed, c.emitter("items", "CREATE IF MISSING", "ACK"))
			want := map[int]string{}
			for id := range 300 {
				want[id] = fmt.Sprintf(`{"id":%d,"v":"%x"}`, id, random.Uint64())
			}
			c.commit(slices.Collect(maps.Values(want))...)
			c.await(slices.Collect(maps.Values(want))...)
			c.python("t.manage_snapshots().create_tag(t.current_snapshot().snapshot_id, 'first').commit()")
			for round := range 36 {
				var changes []string
				for i := range 1 + random.IntN(8) {
					id := random.IntN(350)
					want[id] = fmt.Sprintf(`{"id":%d,"v":"%d"}`, id, round)
					change := want[id]
					if i%3 == 2 {
						delete(want, id)
						change = fmt.Sprintf(`{"id":%d,"__deleted":true}`, id)
					}
					changes = append(changes, change)
				}
				c.commit(changes...)
				switch round {
				case 20:
					c.await(slices.Collect(maps.Values(want))...)
					killConnectors(t, c.NodeSession)
				case 28:
					c.Restart()
				}
			}
			c.await(slices.Collect(maps.Values(want))...)

			c.Do("STOP")
			before := c.python(`print(set(t.inspect.all_files()["file_path"].to_pylist()) | {s.manifest_list for s in t.snapshots()})
t.transaction().set_properties({"history.expire.max-snapshot-age-ms": "0"}).commit_transaction()`)
			c.Do("START")
			nodes.Eventually(t, "the expired files are deleted", func() bool {
				return c.python("print(len(t.snapshots()) <= 3 and unused_files(t, "+before+"))") == "set()"
			})
			c.await(slices.Collect(maps.Values(want))...)
			equal(t, c.python(`s = t.current_snapshot().summary
print(int(s["total-records"]) - int(s["total-position-deletes"]), int(s["total-data-files"]) < 16,
    int(s["total-delete-files"]) < 16, len(t.scan(snapshot_id=t.refs()["first"].snapshot_id).to_arrow()))`),
				fmt.Sprint(len(want), " True True 300"))
			if strings.Contains(c.Node.Log(), "cannot maintain") {
				t.Error("maintenance has failed")
			}
		})
	}
}

// Without early commits, a snapshot would advance by one outbox per COMMIT EACH.
func TestFullOutboxCommitsEarly(t *testing.T) {
	t.Parallel()
	c := newCopied(t)
	c.start("ids BIGINT[], v VARCHAR",
		"CREATE VIEW w AS SELECT id, repeat(max(v), 4096) AS wide FROM items, unnest(ids) AS u(id) GROUP BY id",
		strings.Replace(c.emitter("w", "CREATE IF MISSING", "ACK"), "5ms", "1h MAX SIZE 1GiB", 1))
	// One record is one epoch, so all rows are in one pass. Each lane has an outbox of 16 MiB.
	ids := rand.Perm(5000 * runtime.GOMAXPROCS(0))
	c.commit(fmt.Sprintf(`{"v":"x","ids":%s}`, nodes.Must(json.Marshal(ids))))
}
