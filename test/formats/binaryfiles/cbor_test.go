// SPDX-License-Identifier: Apache-2.0

package binaryfiles

import (
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// Rows of cbor2 pass through a wire schema, alone and in batches, and through jq programs.
func TestPythonCBOR(t *testing.T) {
	t.Parallel()
	const common = `
import base64, cbor2, datetime, gzip, io, os
def row(i):
    return dict(id=i * (-7) ** (i % 17), at=datetime.datetime.fromtimestamp(i, datetime.timezone.utc), raw=bytes(i % 5),
        name="é\n" * (i % 70), points=[i / 3, float(i)] * (i % 20))
def items(path):
    data = open(path, "rb").read()
    f = io.BytesIO(data)
    while f.tell() < len(data):
        yield cbor2.load(f)
`
	dir := t.TempDir()
	python(t, dir, common+`
with gzip.open("in.cbor.gz", "wb") as f:
    for i in range(2000):
        f.write(cbor2.dumps(row(i), canonical=i % 2 == 0, indefinite_containers=i % 4 == 1, datetime_as_timestamp=True))
`)
	nodes.RunProgram(t, dir, `CREATE DOMAIN d; USE d;
		CREATE SCHEMA s (id I64, at DATETIME, raw BYTES, name STRING, points VEC<F64>);
		CREATE WIRE CBOR SCHEMA w MODE STRICT (id INTEGER, at INTEGER, raw BYTES, name STRING, points ARRAY);
		CREATE CODEC c FROM WIRE CBOR SCHEMA w TO SCHEMA s ENCODE at AS EPOCH SECONDS;
		CREATE CODEC j FROM CBOR TO SCHEMA s WITH JAQ TRANSFORMATIONS ON EMITTING '.id' ON EMITTING BATCH '{ids: .}';
		CREATE RELAY r SCHEMA s UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in.cbor.gz' DECODE USING c TO r;
		CREATE EMITTER a FROM r TO FILE 'rows' ENCODE USING c;
		CREATE EMITTER b FROM r TO FILE 'batches' ENCODE USING c BATCH MAX MESSAGES 30 MAX SIZE 4KiB;
		CREATE EMITTER e FROM r TO FILE 'ids' ENCODE USING j BATCH MAX MESSAGES 30 MAX SIZE 100B;
		START;`).Must(t)
	python(t, dir, common+`
want = [dict(row(i), at=i, raw=base64.b64encode(row(i)["raw"]).decode()) for i in range(2000)]
rows, batches, ids = list(items("rows")), list(items("batches")), list(items("ids"))
assert rows == want and all(type(p) is float for r in rows for p in r["points"])
assert sum(batches, []) == want and 1 < max(map(len, batches)) <= 30
assert sum((b["ids"] for b in ids), []) == [r["id"] for r in want]
assert len(ids) < 500 and max(len(cbor2.dumps(b)) for b in ids) <= 100
`)
}
