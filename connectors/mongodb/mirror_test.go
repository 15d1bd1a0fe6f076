// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestConnectorVerify(t *testing.T) {
	db := connect(t, initiate(t, servers.MongoDB(t)), "")
	self := nodes.Must(os.Executable())
	nodes.VerifyConnector(t, t.TempDir(), program(t), map[string]any{
		"kind": "mongodb", "client": map[string]string{"addr": db.addr}, "key": "id",
		"source": map[string]string{"table": "in"}, "feed": []string{self, "feed", db.addr},
		"sink": map[string]string{"table": "out"}, "read": []string{self, "read", db.addr},
	}, 9)
}

func TestMirror(t *testing.T) {
	f := start(t)
	f.insert("users", `{"_id":1,"name":"a","age":30}`, `{"_id":2,"name":"b","age":40}`)
	f.insert("All Types", `{"_id":{"$oid":"ab0000000000000000000001"},"text":"é","int":1,"long":{"$numberLong":"2"},
		"double":1.5,"nan":{"$numberDouble":"NaN"},"decimal":{"$numberDecimal":"1.50"},"bool":true,
		"date":{"$date":"2026-01-02T03:04:05.678Z"},"uuid":{"$uuid":"ab000000-0000-0000-0000-000102030405"},
		"bytes":{"$binary":{"base64":"/w==","subType":"00"}},"Order Date":"x",
		"nested":{"list":[1,2.0,null,{"$date":"2026-01-01T00:00:00Z"}]},"_change":7,"TEXT":"other"}`)
	f.command(`{"create":"adults","viewOn":"users","pipeline":[]}`)
	f.Run("CREATE MIRROR m FROM PLUGIN src TO PLUGIN dst")
	const users = "SELECT string_agg(name || age, ' ' ORDER BY _id) FROM m_users"
	f.Expect(users, "a30 b40")
	f.Expect(`SELECT (nested::JSON->>'$.list[0]') || date || _extra FROM m_all_types`,
		`12026-01-02 03:04:05.678{"_change":7,"TEXT":"other"}`)
	f.awaitCopy("All Types")
	nodes.Contains(t, f.Run("DESCRIBE MIRROR m"), "has no change stream")

	f.command(`{"update":"users","updates":[{"q":{"_id":1},"u":{"$inc":{"age":1}}}]}`)
	f.command(`{"delete":"users","deletes":[{"q":{"_id":2},"limit":1}]}`)
	f.insert("users", `{"_id":3,"name":"c","age":50}`)
	f.awaitQuery(users, "a31 c50")
	f.awaitCopy("users")

	// The documents that only the copy has are found and deleted, whatever the type of their _id.
	for _, id := range []any{9, "1", bson.NewObjectID()} {
		nodes.Must(f.dst.Collection("users").InsertOne(t.Context(), bson.M{idField: id}))
	}
	f.expectDifferences("VERIFY MIRROR m REPAIR", "users")
	f.expectDifferences("VERIFY MIRROR m", "")

	// The mirror follows a new collection, a new field and a wider type.
	f.insert("later", `{"_id":"k","n":1}`)
	f.insert("users", `{"_id":4,"name":"d","age":0.5,"city":"Oslo"}`)
	f.awaitQuery("SELECT city || age FROM m_users WHERE _id = 4", "Oslo0.5")
	f.awaitCopy("later")

	// A collection that is replaced while the node is down is read again.
	f.node.Kill()
	f.insert("later", `{"_id":"old","n":2}`)
	f.command(`{"drop":"later"}`)
	f.insert("later", `{"_id":"new","n":3}`)
	f.restart()
	f.awaitQuery("SELECT string_agg(_id, ' ') FROM m_later", "new")
	f.awaitCopy("later")

	// A dropped collection keeps its rows. The first query waits for any snapshot that the kill has repeated.
	f.Expect("SELECT count(*) FROM m_users", "3")
	f.command(`{"dropDatabase":1}`)
	f.insert("later", `{"_id":"last","n":4}`)
	f.awaitQuery("SELECT string_agg(_id, ' ') FROM m_later", "last")
	f.Expect("SELECT count(*) FROM m_users", "3")
	nodes.Eventually(t, "the table is marked", func() bool {
		return strings.Contains(f.Run("DESCRIBE MIRROR m"), "no such collection")
	})

	f.Run("CREATE CLIENT alias TYPE PLUGIN 'mongodb' CONFIG {'addr' = '" + f.src.addr + "&appName=alias'}")
	_, err := f.Try("CREATE MIRROR loop FROM PLUGIN src TO PLUGIN alias")
	nodes.Contains(t, fmt.Sprint(err), "the tables that it reads")
}

// expectDifferences runs VERIFY MIRROR, and checks the names of the tables that differ.
func (f *fixture) expectDifferences(statement, want string) {
	f.t.Helper()
	done := nodes.Nervix(f.t, f.node, f.t.TempDir(), "--domain", "shop", "-c", statement+" FORMAT JSON")
	var report struct {
		Tables []struct {
			Table, Reason                     string
			Rows, Missing, Surplus, Different int
		}
	}
	if err := json.Unmarshal([]byte(done.Stdout), &report); err != nil || len(report.Tables) == 0 {
		f.t.Fatalf("%v: %+v", err, done)
	}
	var differing []string
	for _, t := range report.Tables {
		if t.Rows == 0 || t.Missing+t.Surplus+t.Different > 0 || t.Reason != "" {
			differing = append(differing, t.Table)
		}
	}
	if strings.Join(differing, " ") != want {
		f.t.Errorf("only %q should differ: %s", want, done.Stdout)
	}
}

func TestLostResumeToken(t *testing.T) {
	f := start(t)
	f.insert("t", `{"_id":1}`, `{"_id":2}`)
	f.Run("CREATE TABLE t (LIKE SOURCE) FROM PLUGIN src SNAPSHOT TABLE 't'")
	const keys = "SELECT string_agg(_id::VARCHAR, ' ' ORDER BY _id) FROM t"
	f.Expect(keys, "1 2")
	f.node.Stop()
	f.command(`{"delete":"t","deletes":[{"q":{"_id":1},"limit":1}]}`)
	f.insert("t", `{"_id":3}`)

	oplog, padding := f.src.Client().Database("local").Collection("oplog.rs"), strings.Repeat("x", 1<<20)
	nodes.Eventually(t, "the oplog has lost the changes", func() bool {
		nodes.Must(f.dst.Collection("padding").InsertOne(t.Context(), bson.M{"text": padding}))
		return nodes.Must(oplog.CountDocuments(t.Context(), bson.M{"ns": f.src.Name() + ".t"})) == 0
	})
	f.restart()
	f.awaitQuery(keys, "2 3")
	f.node.AwaitLog(t, "all collections are read again")
}

func TestSink(t *testing.T) {
	f := start(t)
	f.Run(`CREATE TABLE t (a BIGINT, b TEXT, day DATE, price DECIMAL(5,2), tags TEXT[], s STRUCT(n BIGINT), email TEXT,
		PRIMARY KEY (a, b))`)
	nodes.NoError(t, f.dst.RunCommand(t.Context(),
		parse(`{"createIndexes":"t","indexes":[{"name":"email","key":{"email":1},"unique":true}]}`)).Err())
	f.Run("CREATE EMITTER e FROM t TO PLUGIN dst OPTIONS {'table' = 't'} CREATE IF MISSING")
	copied := func() string { return f.dump(f.dst, "t") }
	f.Run(`INSERT INTO t VALUES (1, 'x', DATE '1970-01-02', 1.50, ['p', NULL], {'n': 2}, 'a@b')`)
	want := parse(`{"_id":{"a":{"$numberLong":"1"},"b":"x"},"a":{"$numberLong":"1"},"b":"x",
		"day":{"$date":"1970-01-02T00:00:00Z"},"price":{"$numberDecimal":"1.50"},"tags":["p",null],
		"s":{"n":{"$numberLong":"2"}},"email":"a@b"}`)
	f.await("the document", sortedFields(nodes.Must(bson.Marshal(want))), copied)

	// The second row waits until the first one gives up its address.
	f.Run(`INSERT INTO t (a, b, email) VALUES (2, 'y', 'a@b')`)
	nodes.Eventually(t, "the row is rejected", func() bool {
		return strings.Contains(f.Run("DESCRIBE EMITTER e"), "duplicate key")
	})
	f.Run("DELETE FROM t WHERE a = 1")
	nodes.Eventually(t, "only the second row is there", func() bool {
		text := copied()
		return strings.Contains(text, `"y"`) && !strings.Contains(text, `"x"`)
	})

	// Two rows exchange their addresses, beside one with a real conflict.
	f.Run(`INSERT INTO t (a, b, email) VALUES (4, 'v', 'c@d'), (5, 'w', 'e@f'), (6, 'u', 'g@h')`)
	emails := func() string {
		return strings.Join(regexp.MustCompile(`\w@\w`).FindAllString(copied(), -1), " ")
	}
	f.await("the addresses", "a@b c@d e@f g@h", emails)
	f.Run("UPDATE t SET email = CASE a WHEN 2 THEN 'c@d' WHEN 4 THEN 'a@b' ELSE 'g@h' END WHERE a < 6")
	f.await("the exchanged addresses", "c@d a@b e@f g@h", emails)

	// An aggregate without GROUP BY has one document.
	f.Run("CREATE VIEW total AS SELECT count(*) AS n FROM t")
	f.Run("CREATE EMITTER total FROM total TO PLUGIN dst OPTIONS {'table' = 'total'} CREATE IF MISSING")
	total := func() string { return f.dump(f.dst, "total") }
	f.await("the total", `{"_id":null} {"n":{"$numberLong":"4"}}`, total)
	f.Run("DELETE FROM t WHERE a = 5")
	f.await("the next total", `{"_id":null} {"n":{"$numberLong":"3"}}`, total)

	nodes.NoError(t, f.dst.Collection("t").Drop(t.Context()))
	f.Run(`INSERT INTO t (a, b) VALUES (3, 'z')`)
	nodes.Eventually(t, "the emitter reports the drop", func() bool {
		return strings.Contains(f.Run("DESCRIBE EMITTER e"), "was dropped")
	})
}

func TestFieldsNamedLikeSystemColumns(t *testing.T) {
	f, url := start(t), servers.Postgres(t).URL
	pg := pgclient.Connect(t, url)
	f.Run("CREATE CLIENT pg TYPE POSTGRES CONFIG {'addr' = '" + url + "'}")
	f.insert("boxes", `{"_id":1,"xmin":2,"ctid":"a"}`)
	f.Run("CREATE MIRROR m FROM PLUGIN src TO POSTGRES pg")
	copied := func() string {
		text, _ := pg.Try("SELECT string_agg(concat_ws(' ', xmin_, ctid_, xmax_), ',' ORDER BY _id) FROM boxes")
		return text
	}
	f.insert("boxes", `{"_id":2,"xmax":3}`)
	f.await("the copy", "2 a,3", copied)
	f.expectDifferences("VERIFY MIRROR m", "")

	// After the pause for a new table, the emitter of a dropped copy queues its rows. A repair must not wait for them.
	awaitEmitter := func(text string) {
		nodes.Eventually(t, "the emitter has "+text, func() bool {
			return strings.Contains(f.Run("DESCRIBE EMITTER m_boxes"), text)
		})
	}
	pg.Run("DROP TABLE boxes")
	f.insert("boxes", `{"_id":3}`)
	awaitEmitter("pending changes")
	f.insert("other", `{"_id":1}`)
	f.awaitQuery("SELECT count(*) FROM m_other", "1")
	f.insert("boxes", `{"_id":4}`)
	awaitEmitter("queued rows")
	f.expectDifferences("VERIFY MIRROR m REPAIR", "boxes")
	f.expectDifferences("VERIFY MIRROR m", "")
}

// The two mirrors of this test copy a collection into PostgreSQL, and that copy back into another database.
func TestMirrorsWithPostgres(t *testing.T) {
	f, url := start(t), servers.Postgres(t).URL
	pg := pgclient.Connect(t, url)
	pg.Run("CREATE PUBLICATION everything FOR ALL TABLES")
	f.Run("CREATE CLIENT pg TYPE POSTGRES CONFIG {'addr' = '" + url + "'}")
	f.insert("t", `{"_id":1,"at":{"$date":"2026-01-02T03:04:05.678Z"},"tags":["a"]}`, `{"_id":2}`)
	f.Run("CREATE MIRROR there FROM PLUGIN src TO POSTGRES pg")
	f.await("the rows in PostgreSQL", "2", func() string {
		count, _ := pg.Try("SELECT count(*) FROM t")
		return count
	})
	f.Run("CREATE MIRROR back FROM POSTGRES pg SLOT 'back' PUBLICATION 'everything' TABLES ('t') TO PLUGIN dst")
	f.command(`{"delete":"t","deletes":[{"q":{"_id":2},"limit":1}]}`)
	want := parse(`{"_id":{"$numberLong":"1"},"at":{"$date":"2026-01-02T03:04:05.678Z"},"tags":"[\"a\"]","_extra":null}`)
	f.await("the copy", sortedFields(nodes.Must(bson.Marshal(want))), func() string { return f.dump(f.dst, "t") })
	f.expectDifferences("VERIFY MIRROR there", "")
	f.expectDifferences("VERIFY MIRROR back", "")

	// A date beyond the range of a TIMESTAMP reaches both copies, and leaves the other dates as they are.
	f.insert("t", `{"_id":3,"at":{"$date":"9999-12-31T00:00:00Z"}}`)
	f.await("the years in PostgreSQL", "2026 9999", func() string {
		years, _ := pg.Try("SELECT string_agg(to_char(at AT TIME ZONE 'UTC', 'YYYY'), ' ' ORDER BY _id) FROM t")
		return years
	})
	f.await("the dates in the copy", "2 dates", func() string {
		count, _ := f.dst.Collection("t").CountDocuments(t.Context(), bson.M{"at": bson.M{"$type": "date"}})
		return fmt.Sprint(count, " dates")
	})
}
