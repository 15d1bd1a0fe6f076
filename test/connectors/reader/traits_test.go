// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// The connector of this test is built on the module plugins/go.
func TestTopic(t *testing.T) {
	program := build(t, "../../../plugins/go/sdk/testdata/topic")
	t.Run("tombstones", func(t *testing.T) { appliesTombstones(t, start(t, program, "keyed")) })
	t.Run("columns", func(t *testing.T) { passesColumns(t, start(t, program, "unkeyed")) })
}

func appliesTombstones(t *testing.T, f *fixture) {
	const names = "SELECT string_agg(name, '' ORDER BY id) FROM t"
	f.createTable("t", "id BIGINT PRIMARY KEY, name TEXT NOT NULL")
	f.write(`x={"id":1,"name":"a"}`, `y={"id":2,"name":"b"}`, `z={"id":3,"name":"c"}`, "x=")
	f.await(names, "bc")
	f.crash()
	f.write("y=", `z={"id":3,"name":"C"}`)
	f.await(names, "C")
	f.Run("ALTER TABLE t ADD COLUMN note TEXT")
	f.write(`w={"id":4,"name":"d"}`, "z=")
	f.await(names, "d")
}

func passesColumns(t *testing.T, f *fixture) {
	f.createTable("t", "id BIGINT PRIMARY KEY, k TEXT AS metadata.key, p INTEGER AS metadata.partition, "+
		"at TIMESTAMPTZ AS metadata.timestamp, o BIGINT AS metadata.offset, h TEXT AS read_header('from')")
	// Without the trait, a tombstone deletes nothing.
	f.write("an invalid line", `x={"id":1}`, "x=", `y={"id":2}`)
	f.await("SELECT string_agg(concat_ws(' ', k, p, extract(second FROM at)::INT, o, h), ',' ORDER BY id) FROM t",
		"x 7 1 1 x,y 7 3 3 y")

	written := filepath.Join(t.TempDir(), "out")
	f.file = filepath.Join(t.TempDir(), "journal")
	nodes.WriteFile(t, f.file, nil)
	f.createTable("u", "name TEXT NOT NULL")
	f.Run("CREATE EMITTER e FROM u TO PLUGIN c OPTIONS {'file' = '" + written + "'} VALUES {'key' = input.name} " +
		"ENCODE JSON INVOKE write_header('to', 'you')")
	f.write(`x={"name":"a"}`)
	awaitFile(t, written+".txt", "to: you\n"+`{"name":"a"}`+"\n")
	stream := nodes.ReadFile(t, written)
	schema := nodes.Must(arrowipc.ParseSchema(stream[:8+binary.LittleEndian.Uint32(stream[4:])]))
	reader := nodes.Must(arrowipc.NewReader(schema, arrowipc.Limits{}))
	nodes.Equal(t, nodes.Must(reader.DecodeStream(memory.NewBufferBytes(stream)))[0].Column(2).ValueStr(0), "a")
}

func exchangesColumns(t *testing.T, f *fixture) {
	written := filepath.Join(t.TempDir(), "out")
	nodes.WriteFile(t, written, nil)
	f.Run("CREATE TABLE t (v BIGINT, name TEXT) FROM PLUGIN c OPTIONS {'file' = '" + f.file + "'} DECODE PARQUET")
	f.Run("CREATE VIEW n AS SELECT count(*) AS n, sum(v) AS total FROM t")
	f.Run("CREATE EMITTER e FROM t TO PLUGIN c OPTIONS {'file' = '" + written + "'} ENCODE PARQUET")
	f.write(`[{"v":1,"name":"a"},{"v":2}]`, `[{"v":4}]`)
	awaitFile(t, written, "int64 1\nint64 2\nint64 4\n")
	f.crash()
	f.write(`[{"v":8},{"v":16}]`)
	f.await("SELECT n || ' ' || total FROM n", "5 31")
}

func awaitFile(t *testing.T, path, want string) {
	t.Helper()
	nodes.Eventually(t, path+" has "+want, func() bool {
		got, _ := os.ReadFile(path)
		return string(got) == want
	})
}
