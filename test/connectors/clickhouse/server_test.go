// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	connector "github.com/nervix-go/nervix/connectors/clickhouse"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestHiddenColumnOfThePartitionKey(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.useDatabase("hidden_columns", "narrow")
	f.create("CREATE TABLE $db.t (id Int64, v Int64, day Date DEFAULT today(), " + engine + "PARTITION BY day ORDER BY id")
	f.start(keyed, toExisting)
	f.send(`{"id":1,"v":1}`)
	f.AwaitDescribed("EMITTER writer", "grant SHOW COLUMNS on the whole table")
}

func TestUnreadableColumnOutsideTheKey(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.useDatabase("shown_columns", "narrow")
	f.create("CREATE TABLE $db.t (id Int64, v Int64, day Date, " + engine + "ORDER BY id")
	f.start(keyed, toExisting)
	f.send(`{"id":1,"v":1}`)
	f.await(current, "1 1")
}

// The stand-in has no asynchronous inserts, so this checks the request.
func TestInsertsAreSynchronous(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "CREATE TABLE $db.t (id Int64, v String)"+plainEngine+" SETTINGS async_insert = 1")
	f.profile = "wait_for_async_insert=0"
	f.proxy(func(w http.ResponseWriter, body []byte, forward forwardFunc) { forward(w, body) })
	f.start(appended, toExisting)
	f.send(`{"id":1,"v":""}`)
	f.awaitAcknowledged(1)
	nodes.Equal(t, f.sql("SELECT count() FROM $db.t"), "1")
	nodes.Contains(t, *f.insertSettings.Load(), "wait_for_async_insert=1", "async_insert_max_data_size=1")
}

// In a Replicated database, DDL returns a row for each host.
func TestResponseOfDistributedDDL(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "SELECT 1")
	f.proxyFor("CREATE", func(w http.ResponseWriter, body []byte, _ forwardFunc) {
		_, err := f.server.TryClickHouseSQL(string(body))
		if err != nil {
			t.Error(err)
		}
		_, _ = io.WriteString(w, "shard1\treplica1\tOK\t1\t0\nshard1\treplica2\tOK\t0\t0\n")
	})
	f.start(keyed, toCreated)
	f.send(`{"id":1,"v":1}`)
	f.await(current, "1 1")
	if log := f.Node.Log(); strings.Contains(log, "unexpected response") {
		t.Error(log)
	}
}

func TestOlderServers(t *testing.T) {
	t.Parallel()
	const conversion, views = "input_format_native_allow_types_conversion", "deduplicate_blocks_in_dependent"
	f := newFixture(t, "CREATE TABLE $db.t (id Int64, v String)"+plainEngine)
	var version atomic.Value
	version.Store("18.16.1")
	f.proxyFor("SELECT", func(w http.ResponseWriter, body []byte, forward forwardFunc) {
		body = bytes.Replace(body, []byte("version()"), []byte("'"+version.Load().(string)+"'"), 1)
		forward(w, bytes.Replace(body, []byte(conversion), []byte("unknown"), 1))
	})
	f.start(appended, toExisting)
	f.send(`{"id":1,"v":""}`)
	f.AwaitDescribed("EMITTER writer", "the server has version 18.16; upgrade it to 22.8 or later")

	version.Store("22.8.21.38")
	f.await("SELECT id FROM $db.t", "1")
	if settings := *f.insertSettings.Load(); strings.Contains(settings, conversion) || strings.Contains(settings, views) {
		t.Errorf("the insert has the settings %s", settings)
	}
}

// A mirror asks its target whether it has rows. Here that is done without a source.
func TestRowsThatAPolicyHides(t *testing.T) {
	t.Parallel()
	for database, want := range map[string]bool{"test_hidden_rows": true, "test_deleted_rows": false} {
		f := newFixture(t)
		f.useDatabase(database, "writer")
		f.create("CREATE TABLE $db.t (id Int64, "+engine+"ORDER BY id", "INSERT INTO $db.t VALUES (1, 1, 0), (2, 1, 1)")
		if !want {
			f.sql("DELETE FROM $db.t WHERE id = 1")
		}
		sink := connector.Connector().Sink()
		nodes.NoError(t, sink.Open(t.Context(), sdk.SinkRequest{
			Client: map[string]string{
				"addr": "http://writer:" + f.server.Password + "@" + f.server.Addr + "/" + database, "timeout_ms": "60000",
			},
			Options: map[string]string{"table": "t"},
			Values:  []descriptor.Column{{Name: "id", Type: "I64"}},
		}))
		nodes.Equal(t, nodes.Must(sink.(sdk.RowChecker).HasRows(t.Context())), want)
	}
}

// The delete carries a value that violates the constraint. Only one of the users may call table functions.
func TestDeleteFindsTheStoredRow(t *testing.T) {
	t.Parallel()
	for _, user := range []string{"app", "writer"} {
		t.Run(user, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, "CREATE TABLE $db.t (id LowCardinality(String), day Nullable(Date32), v Int64, "+
				"CONSTRAINT small CHECK v < 100, "+engine+"ORDER BY (id, day) SETTINGS allow_nullable_key = 1")
			f.user = user
			f.start("id TEXT, day DATE, v BIGINT, PRIMARY KEY (id, day)", toExisting)
			f.send(`{"id":"a","day":"2026-01-01","v":1}`, `{"id":"a","day":"2026-01-02","v":2}`)
			f.await("SELECT v FROM $db.t FINAL ORDER BY v", "1", "2")
			f.send(`{"id":"a","day":"2026-01-01","v":100}`)
			f.AwaitDescribed("EMITTER writer", "pending changes: 1")
			f.send(`{"id":"a","day":"2026-01-01","__deleted":true}`)
			f.await("SELECT v FROM $db.t FINAL", "2")
		})
	}
}
