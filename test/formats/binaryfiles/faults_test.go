// SPDX-License-Identifier: Apache-2.0

package binaryfiles

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

type event struct {
	ID   int64  `avro:"id" cbor:"id"`
	Text string `avro:"text" cbor:"text"`
}

// format writes and reads files of events without our codecs.
type format struct {
	// codec defines the codec c for the schema s.
	codec string
	write func(t *testing.T, count int) []byte
	read  func(file []byte) (ids []int64, _ error)
}

const eventProto = `syntax = "proto3"; message Event { int64 id = 1; string text = 2; }`

func textOf(id int64) string { return strings.Repeat("line\n", int(id%40)) }

var formats = map[string]format{
	"avro": {
		codec: "CREATE WIRE AVRO SCHEMA w MODE STRICT (id LONG, text STRING);\nCREATE CODEC c FROM WIRE AVRO SCHEMA w TO SCHEMA s;\n",
		write: func(t *testing.T, count int) []byte {
			var file bytes.Buffer
			// The fields are in another order than the codec's, so a resumed source needs the header.
			schema := avro.MustParse(`{"type":"record","name":"e","fields":[{"name":"text","type":"string"},{"name":"id","type":"long"}]}`)
			w, err := ocf.NewWriter(&file, schema, ocf.WithCodec(ocf.SnappyCodec()), ocf.WithBlockCount(777))
			for id := int64(1); id <= int64(count) && err == nil; id++ {
				err = w.Encode(&event{id, textOf(id)})
			}
			if err != nil || w.Close() != nil {
				t.Fatal(err)
			}
			return file.Bytes()
		},
		read: func(file []byte) (ids []int64, _ error) {
			r, err := ocf.NewReader(bytes.NewReader(file))
			for e := (event{}); err == nil; {
				if err = r.Decode(&e); err == nil && e.Text == textOf(e.ID) {
					ids = append(ids, e.ID)
				}
			}
			if err == io.EOF {
				err = nil
			}
			return ids, err
		},
	},
	"cbor": {
		codec: "CREATE WIRE CBOR SCHEMA w MODE STRICT (id INTEGER, text STRING);\nCREATE CODEC c FROM WIRE CBOR SCHEMA w TO SCHEMA s;\n",
		write: func(_ *testing.T, count int) (file []byte) {
			for id := int64(1); id <= int64(count); id++ {
				item, _ := cbor.Marshal(event{id, textOf(id)})
				file = append(file, item...)
			}
			return file
		},
		read: func(file []byte) (ids []int64, err error) {
			for e := (event{}); err == nil && len(file) > 0; {
				if file, err = cbor.UnmarshalFirst(file, &e); err == nil && e.Text == textOf(e.ID) {
					ids = append(ids, e.ID)
				}
			}
			return ids, err
		},
	},
	"protobuf": {
		codec: "CREATE CODEC c FROM PROTOBUF USING RESOURCE p VERSION LATEST MESSAGE 'Event' TO SCHEMA s;\n",
		write: func(_ *testing.T, count int) (file []byte) {
			for id := range int64(count) {
				file = protowire.AppendBytes(file, eventMessage(id+1))
			}
			return file
		},
		read: func(file []byte) (ids []int64, _ error) {
			for len(file) > 0 {
				m, n := protowire.ConsumeBytes(file)
				if len(m) == 0 {
					return ids, fmt.Errorf("no message %d bytes before the end", len(file))
				}
				id, _ := binary.Uvarint(m[1:])
				if !bytes.Equal(m, eventMessage(int64(id))) {
					return ids, fmt.Errorf("unexpected message %x", m)
				}
				ids, file = append(ids, int64(id)), file[n:]
			}
			return ids, nil
		},
	},
}

func eventMessage(id int64) []byte {
	m := protowire.AppendVarint([]byte{1 << 3}, uint64(id))
	if text := textOf(id); text != "" {
		m = protowire.AppendString(append(m, 2<<3|2), text)
	}
	return m
}

// program returns the statements that copy the file "in" to the file "out".
func (f format) program(t *testing.T, root, mode string) string {
	nodes.WriteFile(t, root+"/protos/event.proto", []byte(eventProto))
	return "CREATE DOMAIN d;\nUSE d;\nCREATE RESOURCE p;\nUPLOAD RESOURCE p VERSION '" + root + "/protos';\n" +
		"CREATE SCHEMA s (id I64, text STRING);\n" + f.codec + "CREATE RELAY r SCHEMA s UNBRANCHED;\n" +
		"CREATE INGESTOR i FROM FILE 'in' " + mode + " DECODE USING c TO r;\nCREATE EMITTER e FROM r TO FILE 'out' ENCODE USING c;\nSTART;\n"
}

// checkCopy requires a valid file with every event from 1 to count, and at most repeats others.
func (f format) checkCopy(t *testing.T, path string, count, repeats int) {
	t.Helper()
	ids, err := f.read(nodes.ReadFile(t, path))
	seen := map[int64]bool{}
	for _, id := range ids {
		seen[id] = true
	}
	if err != nil || len(seen) != count || len(ids) > count+repeats {
		t.Fatalf("%d events, %d of %d distinct: %v", len(ids), len(seen), count, err)
	}
}

func size(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

func TestKilledWhileCopying(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a node several times")
	}
	const count, kills, window = 60_000, 3, 500
	for name, f := range formats {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := nodes.Options{Data: filepath.Join(t.TempDir(), "data"), Root: t.TempDir()}
			nodes.WriteFile(t, o.Root+"/in", f.write(t, count))
			n := nodes.Start(t, o)
			cli(t, n, 0, "-c", f.program(t, o.Root, fmt.Sprint("MODE ACK PARALLEL MAX ", window)))
			for kill := range int64(kills) {
				// An event has about 100 bytes.
				nodes.Eventually(t, "more output", func() bool { return size(o.Root+"/out") > (kill+1)*count*20 })
				n = n.Restart()
			}
			s := n.DialDomain("d")
			s.Finish("i")
			n.Stop()
			f.checkCopy(t, o.Root+"/out", count, kills*window)
		})
	}
}

func TestTruncatedInputIsReported(t *testing.T) {
	for name, f := range formats {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, file := t.TempDir(), f.write(t, 778)
			nodes.WriteFile(t, dir+"/in", file[:len(file)-3])
			if done := nodes.RunProgram(t, dir, f.program(t, dir, "")); done.Code != 1 {
				t.Errorf("exit %d: %s", done.Code, done.Stderr)
			}
			whole, _ := f.read(file[:len(file)-3])
			f.checkCopy(t, dir+"/out", len(whole), 0)
		})
	}
}
