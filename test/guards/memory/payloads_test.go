// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// endpoint decodes the requests for a domain, and writes the messages of its errors to DOMAIN.errors.
const endpoint = `CREATE SCHEMA failure (message STRING); CREATE RELAY failures SCHEMA failure UNBRANCHED;
	CREATE RELAY r SCHEMA s UNBRANCHED; CREATE VHOST v '%[1]s.test'; CREATE ENDPOINT e ON v PATH '/' TYPE HTTP;
	CREATE INGESTOR i FROM ENDPOINT e DECODE %[2]s TO r ON MESSAGE ERROR SEND TO failures SET message = error.message;
	CREATE EMITTER errors FROM failures TO FILE '%[1]s.errors' ENCODE JSON;
	CREATE EMITTER o FROM r WHERE input.id = 2 TO FILE '%[1]s.out' ENCODE JSON; START`

func TestPayloads(t *testing.T) {
	skipWithoutMemoryCap(t)
	t.Parallel()
	const (
		deep     = 900_000
		messages = `syntax = "proto3"; import "google/protobuf/any.proto";
			message M { int64 id = 1; google.protobuf.Any any = 2; M next = 3; }`
		proto = "FROM PROTOBUF USING RESOURCE files VERSION 1 MESSAGE 'M' TO SCHEMA s"
		jaq   = " WITH JAQ TRANSFORMATIONS ON INGESTION "
		avro  = "FROM WIRE AVRO SCHEMA w TO SCHEMA s"
	)
	// Each of these records has the one before twice, and so has its default.
	doubling := `{"name":"t0","type":{"type":"record","name":"t0","fields":[]}}`
	for i := range 60 {
		doubling += fmt.Sprintf(`,{"name":"t%[2]d","default":{},"type":{"type":"record","name":"t%[2]d","fields":[`+
			`{"name":"a","type":"t%[1]d","default":{}},{"name":"b","type":"t%[1]d","default":{}}]}}`, i, i+1)
	}
	s := newServer(t)
	for i, c := range []struct {
		name string
		// fields follow id in the schema. The codec is plain JSON if it is empty.
		fields, codec, body string
		// want is part of the response or the message error, or empty if the body yields a row with id 2.
		want string
	}{
		{name: "null arrays", fields: ", e ARRAY<F32, 1536> OPTIONAL", body: "[" + repeat(`{"id":1},`, 200_000) + "{}]", want: "elements"},
		{name: "null fields", fields: numbered(500, ", f# I64 OPTIONAL", ""), body: "[" + repeat("{},", 600_000) + "{}]", want: "elements"},
		{name: "nested JSON", body: `{"x":` + repeat("[", deep) + repeat("]", deep) + "}", want: "deeper than 128"},
		{name: "nested JSON for JAQ", codec: "FROM JSON TO SCHEMA s" + jaq + "'.'", body: repeat("[", deep), want: "deeper than 128"},
		{name: "nested CBOR", codec: "FROM CBOR TO SCHEMA s" + jaq + "'.'", body: repeat("\x81", deep) + "\x00", want: "128 levels"},
		{name: "values of JAQ", codec: "FROM JSON TO SCHEMA s" + jaq + `'[range(.n) | "a" * 1000000]'`, body: `{"n":5000}`, want: "memory"},
		{name: "nested groups", codec: proto, body: repeat("\x7b", deep), want: "invalid Protobuf"},
		{name: "nested messages", codec: proto + jaq + "'{id}'", body: nested(200_000, "\x1a", "\x1a"), want: "128 levels"},
		{
			name: "nested Any", codec: proto + jaq + "'{id}'", want: "128 levels",
			body: nested(50_000, "\x12", "\x0a\x14/google.protobuf.Any\x12"),
		},
		{
			name: "nested Avro values", codec: avro, want: "256 levels",
			body: avroFile("r", `{"name":"next","type":["null","r"]}`, repeat("\x04\x02", deep)+"\x04\x00"),
		},
		{name: "defaults of an Avro schema", codec: avro, body: avroFile("r", doubling, "\x04")},
	} {
		t.Run(c.name, func(t *testing.T) {
			name, decode := fmt.Sprint("d", i), "JSON"
			session := s.domain(t, name)
			session.Script("CREATE SCHEMA s (id I64 OPTIONAL"+c.fields+")", "CREATE WIRE AVRO SCHEMA w MODE LOOSE (id LONG OPTIONAL)")
			if strings.HasPrefix(c.codec, proto) {
				s.upload(t, name, "a.proto", messages)
			}
			if c.codec != "" {
				session.Do("CREATE CODEC c " + c.codec)
				decode = "USING c"
			}
			session.Script(fmt.Sprintf(endpoint, name, decode))
			response := s.post(t, name, c.body)
			if c.want == "" {
				nodes.Contains(t, s.Read(name+".out"), `{"id":2}`)
			} else {
				nodes.Contains(t, response+s.Read(name+".errors"), c.want)
			}
			s.requireHealthy(t)
		})
	}
}

// nested returns a Protobuf message with a field that is nested to a depth. outer precedes the length of
// the outermost value, and inner that of the others.
func nested(depth int, outer, inner string) string {
	var heads []string
	size := 0
	for level := range depth {
		head := inner
		if level == depth-1 {
			head = outer
		}
		head = string(binary.AppendUvarint([]byte(head), uint64(size)))
		heads, size = append(heads, head), size+len(head)
	}
	slices.Reverse(heads)
	return strings.Join(heads, "")
}

// avroFile returns a container file with one record, which has the field id and then the given ones.
func avroFile(name, fields, record string) string {
	sized := func(s string) string { return string(binary.AppendVarint(nil, int64(len(s)))) + s }
	schema := `{"type":"record","name":"` + name + `","fields":[{"name":"id","type":"long"},` + fields + "]}"
	const marker = "0123456789abcdef"
	return "Obj\x01\x02" + sized("avro.schema") + sized(schema) + "\x00" + marker + "\x02" + sized(record) + marker
}

func TestIdleConnectionsLeaveDescriptors(t *testing.T) {
	t.Parallel()
	s := newServer(t, "sh", "-c", `ulimit -n 256 && exec "$0" "$@"`, nodes.Built().Daemon)
	s.Write("in", "")
	session := s.domain(t, "d")
	session.Script(`CREATE SCHEMA s (id I64, t STRING); CREATE RELAY r SCHEMA s UNBRANCHED; CREATE RELAY o SCHEMA s UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in' FOLLOW DECODE JSON TO r; CREATE REORDERER x FROM r BY id MAX TIME 1d TO o; START`)
	for range 300 {
		conn, err := net.Dial("tcp", s.Node.HTTP)
		nodes.NoError(t, err)
		defer conn.Close()
	}
	s.Append("in", numbered(2000, `{"id":#,"t":"`+repeat("a", 500)+`"}`, "\n"))
	s.await(t, "the rows are stored", func() bool { return session.Ingestor("i").Position.Line == 2000 })
	s.requireHealthy(t)
}
