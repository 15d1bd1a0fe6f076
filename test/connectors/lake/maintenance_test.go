// SPDX-License-Identifier: Apache-2.0

package lake

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("takes several seconds")
	}
}

// pyiceberg and the sink take turns to change a table. After the sink's upserts, compactions and
// expiry, every reference must read the rows that it had, and the unused files must be gone.
func TestMaintenanceOfRandomHistories(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const rounds, stepsPerRound = 3, 6
	for seed := range soak.Seeds(2, 100) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			c, history := newCopied(t), unique()
			python(t, "import histories\n%s = histories.History(catalog(), %q, %d)", history, c.table, seed)
			call := func(code string) string {
				t.Helper()
				return python(t, "h = %s\n%s", history, code)
			}
			for round := range rounds {
				for range stepsPerRound {
					t.Log(call("h.step()"))
				}
				// Without expiry, the first round leaves snapshots of the sink for later references.
				call(fmt.Sprintf("h.begin_round(expires=%d > 0)", round))
				if round == 0 {
					c.start(keyed+", region VARCHAR", c.emitter("items", "", "ACK"))
				} else {
					c.Do("START")
				}
				for range 2 {
					c.commit(call("h.changes()"))
				}
				nodes.Eventually(t, "the expiry is complete", func() bool {
					return call("print(h.is_settled(stored_files(h.table)))") == "True"
				})
				c.Do("STOP")
				call("h.check(stored_files(h.table))")
				if log := c.Node.Log(); strings.Contains(log, "cannot maintain") || strings.Contains(log, "cannot compact") {
					t.Fatal("maintenance has failed")
				}
			}
		})
	}
}

// createMaintained creates a table of id, v and region, partitioned by region, whose snapshots expire
// at once. Then it runs code in which t is that table, and rows(...) has a row for each id.
func (c *copied) createMaintained(code string) string {
	c.t.Helper()
	return python(c.t, `from histories import *
t = catalog().create_table(%q, pa.schema([("id", pa.int64()), ("v", pa.string()), ("region", pa.string())]),
    properties={"nervix.maintenance": "true", MAX_AGE: "0"})
t.update_spec().add_identity("region").commit()
rows = lambda *ids: pa.table({"id": ids, "v": ["old"] * len(ids)})
%s`, c.table, code)
}

// awaitPython waits until an expression, in which t is the table, is true.
func (c *copied) awaitPython(expression string) {
	c.t.Helper()
	nodes.Eventually(c.t, expression, func() bool { return c.python("print("+expression+")") == "True" })
}

// Each partition has enough small files for a merge. Only those that the sink can read whole, and
// copy exactly, may be replaced. The others prevent neither that nor the expiry.
func TestCompactionLeavesDoubtfulFiles(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCopied(t)
	files := c.createMaintained(`
twice = store(t, rows(1), ["a"])
damaged = store(t, rows(2), ["a"])
s3().put_object(Bucket=BUCKET, Key=damaged.file_path.split("/", 3)[3], Body=b"no Parquet")
doubtful = [
    twice, damaged,
    store(t, rows(3), ["a"], file_format=FileFormat.ORC),
    store(t, rows(4), ["a"], record_count=0),
    store(t, rows(5).append_column("unmapped", [[1]]), ["a"]),
] + [store(t, rows(6).append_column("region", [["other"]]), ["b"]) for _ in range(8)]
plain = [store(t, rows(10 + i), ["a"]) for i in range(12)]
register(t, twice)
register(t, *doubtful, *plain)
print({f.file_path for f in doubtful}, {f.file_path for f in plain}, sep="\n")`)
	doubtful, plain, _ := strings.Cut(files, "\n")
	c.start(keyed+", region VARCHAR", c.emitter("items", "", "ACK"))
	c.awaitPython("len(t.snapshots()) == 1 and len(" + plain + " & stored_files(t)) < 8")
	nodes.Eventually(t, "the failures are logged", func() bool {
		return strings.Contains(c.Node.Log(), "belong to another") && strings.Contains(c.Node.Log(), "cannot compact")
	})
	c.AwaitDescribed("EMITTER writer", "cannot compact some data files")
	c.Do("STOP")
	equal(t, c.python("print("+doubtful+" <= data_files(t) & stored_files(t))"), "True")
}

// Each problem shows in DESCRIBE until it is over, and none stops the commits.
func TestWarningsLastAsLongAsTheirCause(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCopied(t)
	c.createMaintained(`t.update_schema().add_column("at", types.TimestampType()).commit()
nanoseconds = rows(1).append_column("at", pa.array([1], pa.timestamp("ns")))
register(t, *[store(t, nanoseconds, ["a"]) for _ in range(8)])
t.transaction().set_properties({MAX_AGE: "soon"}).commit_transaction()`)
	var allowsJournal atomic.Bool
	endpoint := proxyOf(t, c.server.URL, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, ".stats") && !allowsJournal.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
	client := strings.NewReplacer("https://"+c.server.TLSAddr+"', 'tls_ca_file' = '"+c.server.CA, endpoint,
		"CLIENT s ", "CLIENT proxied ").Replace(s3Client(c.server, c.server.Password))
	c.start(keyed+", region VARCHAR", client, strings.Replace(c.emitter("items", "", "ACK"), "S3 s ", "S3 proxied ", 1))
	c.commit(`{"id":2}`)
	for _, warning := range []string{"cannot maintain the table", "cannot compact some", "cannot record the recent"} {
		nodes.Contains(t, c.AwaitDescribed("EMITTER writer", warning), "sink warnings", "status: OK")
	}
	awaitGone := func(text string) {
		nodes.Eventually(t, "DESCRIBE lacks "+text, func() bool {
			return !strings.Contains(c.Do("DESCRIBE EMITTER writer").Text, text)
		})
	}
	allowsJournal.Store(true)
	c.commit(`{"id":3}`)
	awaitGone("cannot record the recent")
	c.AwaitDescribed("EMITTER writer", "cannot compact some")
}

// An ORC file blocks position deletes without harm, but not equality deletes. Of our readers, only DuckDB
// supports those.
func TestEqualityDeletes(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCopied(t)
	var catalog lossyCatalog
	c.handle = catalog.handle
	c.createMaintained(`t.transaction().set_properties({"nervix.maintenance": "false"}).commit_transaction()
bound = {1: (7).to_bytes(8, "little")}
register(t, store(t, rows(7), ["a"], file_format=FileFormat.ORC, lower_bounds=bound, upper_bounds=bound))`)
	c.start(keyed+", region VARCHAR", c.emitter("items", "", "ACK"))
	c.commit(`{"id":1,"region":"a"}`, `{"id":2,"region":"a"}`, `{"id":3}`)
	before := c.python("print(t.current_snapshot().snapshot_id)")
	c.send(`{"id":7,"v":"new","region":"b"}`)
	nodes.Contains(t, c.AwaitDescribed("EMITTER writer", "it has the format ORC"), "nervix.deletes to equality")
	equal(t, c.python("print(t.current_snapshot().snapshot_id)"), before)

	c.python(`t.transaction().set_properties({"nervix.deletes": "equality"}).commit_transaction()`)
	c.awaitPython("t.current_snapshot().summary.get('total-equality-deletes') == '1'")

	// DuckDB reads no ORC either.
	c.python(`from pyiceberg.manifest import FileFormat
with t.transaction() as tx, tx.update_snapshot().overwrite() as change:
    for m in t.current_snapshot().manifests(t.io):
        for entry in m.fetch_manifest_entry(t.io):
            if entry.data_file.file_format == FileFormat.ORC:
                change.delete_data_file(entry.data_file)`)
	await := func(want string) {
		t.Helper()
		nodes.Eventually(t, "DuckDB reads "+want, func() bool {
			rows, err := c.server.IcebergRowsOfDuckDB(t, "lake", c.table)
			nodes.NoError(t, err)
			var got []string
			for _, row := range rows {
				got = append(got, fmt.Sprint(row["id"], ":", row["region"]))
			}
			return strings.Join(got, " ") == want
		})
	}
	await("1:a 2:a 3:<nil> 7:b")
	c.commit(`{"id":1,"region":"c"}`, `{"id":3,"region":"a"}`)
	await("1:c 2:a 3:a 7:b")

	// A lost commit is restored with its deletes.
	catalog.dropNextCommit(1)
	c.commit(`{"id":2,"__deleted":true}`)
	c.commit(`{"id":7,"region":"d"}`)
	await("1:c 3:a 7:d")
	equal(t, c.python("print(t.current_snapshot().summary['total-position-deletes'], len(t.spec().fields))"), "0 1")
}

// The key has a partition column that the imported file lacks. The table is handed to a service for
// its expiry, and has a map that the library cannot write by itself.
func TestUpsertsIntoImportedFiles(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCopied(t)
	c.createMaintained(`register(t, store(t, rows(1, 2), ["eu"]))
with t.update_schema() as u:
    u.add_column("m", types.MapType(1, types.StringType(), 2, types.LongType())).add_column("a b", types.LongType())
t.transaction().set_properties({"nervix.maintenance": "compaction"}).commit_transaction()`)
	c.start("id BIGINT, region VARCHAR, m MAP(VARCHAR, BIGINT), PRIMARY KEY (id, region)", c.emitter("items", "", "ACK"))
	c.commit(`{"id":1,"region":"eu","m":{"k":1}}`)
	c.awaitPython("t.current_snapshot().summary['total-records'] == '2'")
	c.Do("STOP")
	equal(t, c.python("print(len(t.snapshots()), [[*r.values()] for r in t.scan().to_arrow().sort_by('id').to_pylist()])"),
		"3 [[1, None, 'eu', [('k', 1)], None], [2, 'old', 'eu', None, None]]")
}

// A merge of manifests must keep the partition values of a column that has been dropped.
func TestAppendsKeepPartitionsOfADroppedColumn(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCopied(t)
	c.createMaintained(`for id in 1, 2: register(t, store(t, rows(id), ["eu"]))
t.update_spec().remove_field("region").commit()
t.update_schema().delete_column("region").commit()
t.transaction().set_properties({"commit.manifest.min-count-to-merge": "2"}).commit_transaction()`)
	dir := t.TempDir()
	nodes.WriteFile(t, dir+"/in", []byte(`{"id":3}`+"\n"))
	mustRun(t, dir, program("id I64", s3Client(c.server, c.server.Password), catalogClient(c.server.Catalog), fromJSON,
		c.emitter("items", "", "ACK")))
	equal(t, c.python("print(sorted(str(task.file.partition) for task in t.scan().plan_files()))"),
		"['Record[]', 'Record[eu]', 'Record[eu]']")
}

// The record of recent commits decides whether one was lost, so a denied read must not pass for a
// missing record. But S3 also denies a missing object to a client that may not list the bucket.
func TestDeniedJournal(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s, p := server(t), startNode(t)
	var mayList atomic.Bool
	mayList.Store(true)
	endpoint := proxyOf(t, s.URL, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		denied := r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, ".stats")
		if denied && mayList.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		if !mayList.Load() {
			w = hideMissing{w}
		}
		next.ServeHTTP(w, r)
	})
	name := createTable(t, unique())
	nodes.WriteFile(t, p.Node.Root+"/in", nil)
	client := strings.Replace(s3Client(s, s.Password), "https://"+s.TLSAddr+"', 'tls_ca_file' = '"+s.CA, endpoint, 1)
	p.Do(program("n I64", client, catalogClient(s.Catalog), followJSON, toTable(name, "10ms")))
	p.AwaitDescribed("EMITTER writer", "cannot check that the catalog has kept the last commits")
	mayList.Store(false)
	deliver(t, p, 1)
	wantCensus(t, "scan('ns."+name+"')", 1, 0)
}

// hideMissing turns the status 404 into 403.
type hideMissing struct{ http.ResponseWriter }

func (w hideMissing) WriteHeader(status int) {
	if status == http.StatusNotFound {
		status = http.StatusForbidden
	}
	w.ResponseWriter.WriteHeader(status)
}
