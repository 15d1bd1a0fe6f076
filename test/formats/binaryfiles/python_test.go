// SPDX-License-Identifier: Apache-2.0

package binaryfiles

import (
	"os/exec"
	"testing"
	"testing/fstest"

	"github.com/nervix-go/nervix/host/storage/resource/protosource"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { nodes.Main(m) }

func python(t *testing.T, dir, script string) {
	t.Helper()
	nodes.RunCommand(t, dir, exec.Command(servers.Python(t), "-c", script)).Must(t)
}

// Files of three schema versions and compressions become one file, which fastavro reads.
func TestFastavro(t *testing.T) {
	t.Parallel()
	const common = `
import datetime, decimal, fastavro, os, uuid
def row(i):
    return dict(id=i - 50, price=decimal.Decimal(i * 37 - 999).scaleb(-2), key=uuid.UUID(int=i * 7919 << 64), kind="AB"[i % 2],
        at=datetime.datetime(1969, 12, 31, tzinfo=datetime.timezone.utc) + datetime.timedelta(milliseconds=i * 100003),
        buyer=None if i % 3 == 0 else dict(name="é" * (i % 70), raw=bytes([i % 256])), points=[[i / 4, -1.5]] * (i % 4), extra={"k": [i]})
`
	dir := t.TempDir()
	python(t, dir, common+`
fields = [dict(name=n, type=t) for n, t in dict(
    id="long", price=dict(type="bytes", logicalType="decimal", precision=9, scale=2), key=dict(type="string", logicalType="uuid"),
    kind=dict(type="enum", name="kind", symbols=["A", "B"]), at=dict(type="long", logicalType="timestamp-millis"),
    buyer=[dict(type="record", name="buyer", fields=[dict(name="raw", type="bytes"), dict(name="name", type="string")]), "null"],
    points=dict(type="array", items=dict(type="array", items="float"))).items()]
extra = [dict(name="extra", type=dict(type="map", values=dict(type="array", items="int")))]
os.mkdir("in")
versions = [("null", fields), ("deflate", extra + fields[::-1]), ("bzip2", [dict(name="id", type="int")] + fields[1:])]
for n, (codec, version) in enumerate(versions):
    with open(f"in/{n}.avro", "wb") as f:
        fastavro.writer(f, dict(type="record", name="r", fields=version), map(row, range(n * 1000, n * 1000 + 1000)), codec, sync_interval=2000)
`)
	nodes.RunProgram(t, dir, `CREATE DOMAIN d; USE d;
		CREATE SCHEMA s (id I64, price STRING, key STRING, kind STRING, at DATETIME, name STRING OPTIONAL, raw BYTES OPTIONAL,
			points VEC<ARRAY<F64, 2>>, added BOOL OPTIONAL);
		CREATE WIRE AVRO SCHEMA w MODE LOOSE (id LONG, price STRING, key STRING, kind STRING, at LONG,
			name STRING PATH 'buyer.name' OPTIONAL, raw BYTES PATH 'buyer.raw' OPTIONAL, points ARRAY, added BOOLEAN OPTIONAL);
		CREATE CODEC c FROM WIRE AVRO SCHEMA w TO SCHEMA s;
		CREATE RELAY r SCHEMA s UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in/*.avro' DECODE USING c TO r;
		CREATE EMITTER e FROM r TO FILE 'out.avro' ENCODE USING c;
		START;`).Must(t)
	python(t, dir, common+`
got = sorted(fastavro.reader(open("out.avro", "rb")), key=lambda r: r["id"])
assert len(got) == 3000, len(got)
for i, r in enumerate(got):
    want = row(i)
    del want["extra"]
    want.update(price=str(want["price"]), key=str(want["key"]), buyer=want["buyer"] or dict(name=None, raw=None), added=None)
    assert r == want, (r, want)
`)
}

const orderProto = `syntax = "proto3"; package shop;
import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
message Order {
	enum Kind { NEW = 0; PAID = 1; }
	message Buyer { string name = 1; bytes raw = 2; }
	sint64 id = 1; Buyer buyer = 2; Kind kind = 3; google.protobuf.Timestamp at = 4; repeated double points = 5;
	oneof payment { string card = 6; uint64 account = 7; }
	google.protobuf.BoolValue gift = 8; optional int32 rank = 9; map<string, int32> extra = 10;
}`

// Python's messages pass through unchanged, byte for byte, except for the field that is not bound.
func TestPythonProtobuf(t *testing.T) {
	t.Parallel()
	const common = `
from google.protobuf import descriptor_pb2, message_factory, proto
Order = message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString(open("set.bin", "rb").read()).file)["shop.Order"]
def write(f, extra):
    proto.serialize_length_prefixed(Order(), f)
    for i in range(3000):
        m = Order(id=i * (-7) ** (i % 17), kind=i % 3, points=[i / 3] * (i % 30), extra=extra)
        if i % 2: m.buyer.name, m.buyer.raw = "é" * (i % 99), bytes(i % 3)
        if i % 3: m.at.FromNanoseconds((i - 1500) * 1000000007)
        if i % 4 == 1: m.card = "x" * (i % 3)
        if i % 4 == 2: m.account = 2 ** 64 - i
        if i % 5: m.gift.value, m.rank = i % 2 == 0, -(i % 3)
        proto.serialize_length_prefixed(m, f)
`
	dir := t.TempDir()
	tree, _ := protosource.Directory(fstest.MapFS{"order.proto": {Data: []byte(orderProto)}})
	set, err := protosource.Compile(t.Context(), tree, nil, nil, "shop.Order")
	nodes.NoError(t, err)
	nodes.WriteFile(t, dir+"/set.bin", set)
	nodes.WriteFile(t, dir+"/protos/order.proto", []byte(orderProto))
	python(t, dir, common+`
with open("in.pb", "wb") as f: write(f, {"k": 1})
with open("want.pb", "wb") as f: write(f, {})
`)
	nodes.RunProgram(t, dir, `CREATE DOMAIN d; USE d; CREATE RESOURCE p; UPLOAD RESOURCE p VERSION 'protos';
		CREATE SCHEMA s (id I64, name STRING OPTIONAL, raw BYTES OPTIONAL, kind STRING, at DATETIME OPTIONAL, points VEC<F64>,
			card STRING OPTIONAL, account U64 OPTIONAL, gift BOOL OPTIONAL, rank I32 OPTIONAL);
		CREATE CODEC c FROM PROTOBUF USING RESOURCE p VERSION 1 CONFIG {} MESSAGE 'shop.Order' TO SCHEMA s
			PATHS name = 'buyer.name', raw = 'buyer.raw';
		CREATE RELAY r SCHEMA s UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in.pb' DECODE USING c TO r;
		CREATE EMITTER e FROM r TO FILE 'out.pb' ENCODE USING c;
		START;`).Must(t)
	if got, want := nodes.ReadFile(t, dir+"/out.pb"), nodes.ReadFile(t, dir+"/want.pb"); string(got) != string(want) {
		t.Errorf("the output has %d bytes and differs from Python's %d", len(got), len(want))
	}
}
