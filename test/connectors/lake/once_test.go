// SPDX-License-Identifier: Apache-2.0

package lake

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

var followJSON = strings.Replace(fromJSON, "DECODE", "FOLLOW DECODE", 1)

// deliver appends row n as line n of the input, and waits until it is acknowledged.
func deliver(t testing.TB, p *nodes.NodeSession, n int) {
	t.Helper()
	nodes.AppendFile(t, p.Node.Root+"/in", lines(n, n))
	nodes.Poll(t, fmt.Sprint("row ", n, " is acknowledged"), func() bool {
		return p.Ingestor("reader").Position.Line >= int64(n)
	})
}

// writeFault is an error response to a write, which the server may have applied nevertheless.
type writeFault struct {
	applied bool
	status  int
	body    string
}

// failWrites returns a handler for proxy that answers one request of a method for each fault.
func failWrites(method string, faults <-chan writeFault) func(http.ResponseWriter, *http.Request, http.Handler) {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method != method || len(faults) == 0 {
			next.ServeHTTP(w, r)
			return
		}
		fault := <-faults
		if fault.applied {
			next.ServeHTTP(httptest.NewRecorder(), r)
		}
		w.WriteHeader(fault.status)
		_, _ = io.WriteString(w, fault.body)
	}
}

func TestS3WritesOnceDespiteMisleadingResponses(t *testing.T) {
	t.Parallel()
	s, p, bucket := server(t), startNode(t), unique()
	python(t, "s3().create_bucket(Bucket=%q)", bucket)
	faults := make(chan writeFault, 1)
	client := strings.Replace(s3Client(s, s.Password), "https://"+s.TLSAddr+"', 'tls_ca_file' = '"+s.CA,
		proxyOf(t, s.URL, failWrites(http.MethodPut, faults)), 1)
	nodes.WriteFile(t, p.Node.Root+"/in", nil)
	p.Do(program("n I64", client, followJSON, "CREATE EMITTER writer FROM items TO S3 s BUCKET '"+bucket+
		"' PREFIX 'a b+é/' COMMIT EACH 10ms MODE EXACTLY ONCE"+retry+"ENCODE PARQUET"))
	deliver(t, p, 1)
	for i, fault := range []writeFault{
		{false, 409, "<Error><Code>ConditionalRequestConflict</Code></Error>"},
		{false, 503, "<Error><Code>SlowDown</Code></Error>"},
		{true, 500, "<Error><Code>InternalError</Code></Error>"},
		{true, 412, "<Error><Code>PreconditionFailed</Code></Error>"}, // a gateway has repeated the request
	} {
		faults <- fault
		deliver(t, p, 2+i)
	}
	p.Restart()
	deliver(t, p, 6)
	wantCensus(t, "objects('"+bucket+"', '')", 6, 0)
	p.AwaitDescribed("EMITTER writer", "delivery: exactly once")

	// A lifecycle rule removes the token along with the objects.
	python(t, "for o in s3().list_objects_v2(Bucket=%q)['Contents']: s3().delete_object(Bucket=%[1]q, Key=o['Key'])", bucket)
	p.Restart()
	deliver(t, p, 7)
	p.AwaitDescribed("EMITTER writer", "token was lost")
}

func TestIcebergWritesOnceDuringMaintenance(t *testing.T) {
	t.Parallel()
	s, p := server(t), startNode(t)
	name := createTable(t, unique())
	faults := make(chan writeFault, 1)
	nodes.WriteFile(t, p.Node.Root+"/in", nil)
	p.Do(program("n I64", s3Client(s, s.Password), catalogClient(proxy(t, s, failWrites(http.MethodPost, faults))),
		followJSON, strings.Replace(toTable(name, "10ms"), "MODE ACK", "MODE EXACTLY ONCE", 1)))
	deliver(t, p, 1)
	for i, fault := range []writeFault{{true, 504, ""}, {true, 409, "{}"}, {false, 429, "{}"}} {
		faults <- fault
		deliver(t, p, 2+i)
	}
	nodes.Contains(t, p.Node.Log(), "status 429")
	for i, maintenance := range []string{
		"t.overwrite(t.scan().to_arrow())",
		"t.append(numbers(1, 0)); t.maintenance.expire_snapshots().by_ids([s.snapshot_id for s in t.snapshots()[:-1]]).commit()",
		"t.update_schema().union_by_name(pa.schema([('added', pa.string())])).commit()",
		"t.update_spec().add_identity('n').commit()",
	} {
		python(t, "t = catalog().load_table('ns.%s')\n%s", name, maintenance)
		if i == 1 {
			p.Restart()
		}
		deliver(t, p, 5+i)
	}
	wantCensus(t, "scan('ns."+name+"')", 8, 0)
	p.AwaitDescribed("EMITTER writer", "delivery: exactly once")

	python(t, "catalog().drop_table('ns.%s')", name)
	createTable(t, name)
	deliver(t, p, 9)
	p.AwaitDescribed("EMITTER writer", "token was lost")
}
