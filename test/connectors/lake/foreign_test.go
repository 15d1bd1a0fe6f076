// SPDX-License-Identifier: Apache-2.0

package lake

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestParquetFindsFieldsWhereverTheyAre(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	python(t, `import datetime
day = datetime.datetime(2030, 5, 1)
pq.write_to_dataset(pa.table({
    "orderId": [1, 2, 3], "Unit Price": [1.5, 2.5, 3.5], "\u0446": ["a", "b", "c"], "city": ["a/b c", None, None],
    "buyer": [{"name": "Ann"}, None, None], "until": [day, day, datetime.datetime(9999, 12, 31)],
}), "%s/in", partition_cols=["city"], use_deprecated_int96_timestamps=True)`, dir)
	done := mustRun(t, dir, program("order_id I64, unit_price F64, mark STRING, city STRING OPTIONAL, "+
		"buyer.name STRING OPTIONAL, until DATETIME, misspelled I64 OPTIONAL",
		"CREATE CODEC named FROM PARQUET TO SCHEMA item PATHS mark = '\u0446', city = 'Town'",
		"CREATE INGESTOR reader FROM FILE 'in/**/*.parquet' DECODE USING named TO items", toJSON))
	const until = `"until":"2030-05-01T00:00:00+00:00"}`
	nodes.Contains(t, string(nodes.ReadFile(t, dir+"/out")),
		`{"order_id":1,"unit_price":1.5,"mark":"a","city":"a/b c","buyer.name":"Ann",`+until,
		`{"order_id":2,"unit_price":2.5,"mark":"b",`+until)
	nodes.Contains(t, done.Stderr, "outside the years")
	if strings.Count(done.Stderr, "field misspelled") != 1 {
		t.Errorf("the absent field is not named once:\n%s", done.Stderr)
	}
}

func TestParquetNeverGuessesBetweenColumns(t *testing.T) {
	t.Parallel()
	dir := inputDir(t)
	python(t, `for file, names in {"a": ["ID", "Id"], "b": ["id", "id"], "c": ["i d", "i d"], "d": ["ID", "id"]}.items():
    pq.write_table(pa.table([[1], [2]], names=names), "%s/in/" + file)`, dir)
	nodes.Contains(t, run(t, dir, program("id I64", fromFiles, toJSON)).Stderr, "both match the field id", "two columns named")
	equal(t, string(nodes.ReadFile(t, dir+"/out")), `{"id":2}`+"\n")

	w := nodes.NewWorkspace(t)
	w.Write("a.parquet", string(nodes.ReadFile(t, dir+"/in/a")))
	w.Run(w.Nervix("init", "a.parquet").Stdout).Must(t)
	nodes.Contains(t, w.Read("out/a.ndjson"), ":1,", ":2}")
}

func TestInitReadsJSONColumnsAsText(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	python(t, `pq.write_table(pa.table({"j": pa.array(['[1]'], pa.json_()), "b": [b"a"]}), "%s/export")`, w.Dir)
	w.Run(w.Nervix("init", "--format", "parquet", "export").Stdout).Must(t)
	equal(t, w.Read("out/export.ndjson"), `{"j":"[1]","b":"YQ=="}`+"\n")
}

func TestParquetChecksumsAndOldCompression(t *testing.T) {
	t.Parallel()
	dir := inputDir(t)
	python(t, `import struct
options = dict(write_page_checksum=True, use_dictionary=False, write_statistics=False, compression="none", data_page_size=4096)
damaged = bytearray(encode(numbers(2001, 2010), **options))
damaged[damaged.index(struct.pack("<q", 2005)) + 2] ^= 1
old = encode(numbers(1001, 2000), compression="lz4", store_schema=False).replace(b"\x01n\x15\x0e", b"\x01n\x15\x0a")
for name, content in {"a": encode(numbers(1, 1000), write_batch_size=100, **options), "b": old, "c": damaged}.items():
    open("%s/in/" + name, "wb").write(content)`, dir)
	nodes.Contains(t, run(t, dir, program("n I64", fromFiles, toJSON)).Stderr, "wrong checksum")
	equal(t, string(nodes.ReadFile(t, dir+"/out")), lines(1, 2000))
}

func TestParquetWritesTheCodecsUnitsAndNames(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	nodes.WriteFile(t, dir+"/in", []byte(`{"a":"1970-01-01T00:00:01.0000025Z","b":"1970-01-01T00:00:07.9Z"}`+"\n"))
	mustRun(t, dir, program("a DATETIME, b DATETIME", fromJSON,
		"CREATE CODEC c FROM PARQUET TO SCHEMA item PATHS a = 'At' ENCODE a AS EPOCH MICROSECONDS, b AS EPOCH SECONDS",
		"CREATE EMITTER writer FROM items TO FILE 'out' ENCODE USING c"))
	equal(t, python(t, "got = pq.read_table('%s/out')\nprint(got['At'].type, got['At'][0].value, got['b'][0])", dir),
		"timestamp[us, tz=UTC] 1000002 7")
}

func TestBadLakeDefinitionsAreRejected(t *testing.T) {
	t.Parallel()
	const codec, client = "CREATE CODEC c FROM PARQUET TO SCHEMA item ", "CREATE CLIENT c TYPE ICEBERG_REST CONFIG {'uri' = 'http://127.0.0.1:1', "
	for statement, want := range map[string]string{
		codec + "ENCODE n AS EPOCH SECONDS": "is not a DATETIME",
		codec + "ENCODE at AS RFC3339":      "does not store times as text",
		codec + "PATHS m = 'x'":             "is not a field",
		codec + "PATHS n = 'at'":            "both have the column",
		client + "'oauth_client_id' = 'a'}": "also needs 'oauth_client_secret'",
		client + "'oauth_client_id' = 'a', 'oauth_client_secret' = 'b', 'token' = 'c'}": "two ways to log in",
	} {
		nodes.Contains(t, run(t, t.TempDir(), program("n I64, at DATETIME", statement)).Stderr, want)
	}
}

func TestIcebergKeepsAwkwardPartitionsApart(t *testing.T) {
	t.Parallel()
	s, name, dir := server(t), unique(), t.TempDir()
	python(t, `
t = catalog().create_table("ns.%s", pa.schema([("n", pa.int64()), ("tag", pa.string()), ("omitted", pa.date32())]),
    properties={"commit.manifest.min-count-to-merge": "2"})
with t.update_spec() as spec: spec.add_identity("tag").add_identity("omitted")`, name)
	for _, input := range []string{
		`{"n":1} {"n":2,"tag":"null"} {"n":3,"tag":""} {"n":4,"tag":".."} {"n":5}`,
		`{"n":6,"tag":"` + strings.Repeat("\u0436", 200) + `"}`,
	} {
		nodes.WriteFile(t, dir+"/in", []byte(strings.ReplaceAll(input, " ", "\n")+"\n"))
		mustRun(t, dir, program("n I64, tag STRING OPTIONAL", s3Client(s, s.Password), catalogClient(s.Catalog),
			fromJSON, toTable(name, "1h")))
	}
	equal(t, python(t, `t = catalog().load_table("ns.%s")
for f in ["tag IS NULL", "tag = 'null'", "tag = ''", "tag = '..'", "omitted IS NULL"]:
    print(sorted(t.scan(row_filter=f).to_arrow()["n"].to_pylist()))
print(len(t.current_snapshot().manifests(t.io)))`, name), "[1, 5]\n[2]\n[3]\n[4]\n[1, 2, 3, 4, 5, 6]\n1")
}

// The first manifest has the empty text as both bounds. In the second commit, each partition recurs in
// several batches. A nested column is the only one that VALUES leaves out.
func TestIcebergWritesEmptyAndNullPartitionsInBulk(t *testing.T) {
	t.Parallel()
	s, name, dir := server(t), unique(), t.TempDir()
	python(t, `
t = catalog().create_table("ns.%s", pa.schema([("tag", pa.string()), ("labels", pa.map_(pa.string(), pa.string()))]))
with t.update_spec() as spec: spec.add_identity("tag")`, name)
	for _, input := range []string{`{"tag":""} `, strings.Repeat(`{} {"tag":"null"} {"tag":"a"} `, 10_000)} {
		nodes.WriteFile(t, dir+"/in", []byte(strings.ReplaceAll(input, " ", "\n")))
		mustRun(t, dir, program("tag STRING OPTIONAL", s3Client(s, s.Password), catalogClient(s.Catalog),
			"CREATE INGESTOR reader FROM FILE 'in' MODE ACK PARALLEL MAX 100000 DECODE JSON TO items", toTable(name, "1h")))
	}
	equal(t, python(t, `t = catalog().load_table("ns.%s")
print(*(len(t.scan(row_filter=f).to_arrow()) for f in ["tag = ''", "tag IS NULL", "tag = 'null'", "tag = 'a'"]))`, name),
		"1 10000 10000 10000")
}

// Other writers leave letters outside ASCII in the schema of a manifest, which the library cannot read.
func TestIcebergCommitsIfAMergeFails(t *testing.T) {
	t.Parallel()
	s, name, dir := server(t), unique(), t.TempDir()
	python(t, `
t = catalog().create_table("ns.%s", pa.schema([("n", pa.int64())]), properties={
    "commit.manifest.min-count-to-merge": "2",
    "write.object-storage.enabled": "true", "write.object-storage.partitioned-paths": "false"})
with t.update_spec() as spec: spec.add_field("n", "identity", "\u0446")
t.append(numbers(1, 1))`, name)
	nodes.WriteFile(t, dir+"/in", []byte(lines(2, 2)))
	done := mustRun(t, dir, program("n I64", s3Client(s, s.Password), catalogClient(s.Catalog), fromJSON, toTable(name, "1h")))
	nodes.Contains(t, done.Stderr, "cannot merge the manifests")
	wantCensus(t, "scan('ns."+name+"')", 2, 0)
}

// Polaris without STS refuses a request for vended credentials.
func TestIcebergAsksForCredentialsOnlyIfConfigured(t *testing.T) {
	t.Parallel()
	s, dir := server(t), t.TempDir()
	name := createTable(t, unique())
	catalog := proxy(t, s, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if delegation := r.Header.Get("X-Iceberg-Access-Delegation"); delegation != "" {
			t.Errorf("%s asks for %s", r.URL.Path, delegation)
		}
		next.ServeHTTP(w, r)
	})
	nodes.WriteFile(t, dir+"/in", []byte(lines(1, 1)))
	mustRun(t, dir, program("n I64", s3Client(s, s.Password), catalogClient(catalog), fromJSON, toTable(name, "1h")))
}

func TestIcebergMergesManifests(t *testing.T) {
	t.Parallel()
	s, name, dir := server(t), unique(), t.TempDir()
	python(t, `
t = catalog().create_table("ns.%s", pa.schema([("n", pa.int64()), ("at", pa.timestamp("us", "UTC"))]),
    properties={"commit.manifest.min-count-to-merge": "2"})
from pyiceberg.transforms import DayTransform
with t.update_spec() as spec: spec.add_identity("n").add_field("at", DayTransform(), "event-day")`, name)
	for n := 1; n <= 2; n++ {
		nodes.WriteFile(t, dir+"/in", fmt.Appendf(nil, `{"n":%d,"at":"2030-01-0%[1]dT09:00:00Z"}`+"\n", n))
		mustRun(t, dir, program("n I64, at DATETIME", s3Client(s, s.Password), catalogClient(s.Catalog), fromJSON,
			toTable(name, "1h")))
	}
	equal(t, python(t, `t = catalog().load_table("ns.%s")
filters = ["n = 1", "n = 2", "at < '2030-01-02T00:00:00+00:00'"]
print(len(t.current_snapshot().manifests(t.io)), *(t.scan(row_filter=f).to_arrow()["n"].to_pylist() for f in filters))`, name),
		"1 [1] [2] [1]")

	python(t, `with catalog().load_table("ns.%s").transaction() as x:
    x.set_properties({"commit.manifest-merge.enabled": "false"})`, name)
	mustRun(t, dir, program("n I64, at DATETIME", s3Client(s, s.Password), catalogClient(s.Catalog), fromJSON,
		toTable(name, "1h")))
	equal(t, python(t, `t = catalog().load_table("ns.%s")
print(len(t.current_snapshot().manifests(t.io)))`, name), "2")
}

// A mock is both the token service and the catalog. The files go to the real store, which accepts only
// the vended keys. Tokens are about to expire when they are issued, and the first keys have expired.
func TestIcebergLogsInAndUsesVendedKeys(t *testing.T) {
	t.Parallel()
	s, dir := server(t), t.TempDir()
	name := createTable(t, unique())
	var metadata atomic.Value
	metadata.Store(json.RawMessage(python(t, "print(catalog().load_table('ns.%s').metadata.model_dump_json())", name)))
	var commits, logins, loads atomic.Int32
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, secret, _ := r.BasicAuth()
		switch {
		case r.URL.Path == "/v1/oauth/tokens" && secret == "right":
			logins.Add(1)
			fmt.Fprint(w, `{"access_token":"granted","token_type":"bearer","expires_in":1}`)
		case r.Header.Get("Authorization") != "Bearer granted":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/v1/config":
			fmt.Fprint(w, `{"defaults":{},"overrides":{}}`)
		default:
			if r.Method == http.MethodPost {
				commits.Add(1)
				metadata.Store(addSnapshot(metadata.Load().(json.RawMessage), r))
			}
			if r.Header.Get("X-Iceberg-Access-Delegation") != "vended-credentials" {
				t.Error("the sink does not ask for credentials")
			}
			key := s.Password
			if loads.Add(1) == 1 {
				key = "expired"
			}
			_ = json.NewEncoder(w).Encode(map[string]any{
				"metadata-location": "s3://lake/ns/" + name + "/metadata/v1.metadata.json", "metadata": metadata.Load(),
				"config": map[string]string{"s3.access-key-id": s.User, "s3.secret-access-key": key},
			})
		}
	}))
	defer mock.Close()
	nodes.WriteFile(t, dir+"/in", []byte(lines(1, 3)))
	done := mustRun(t, dir, program("n I64", s3Client(s, "wrong"), "CREATE CLIENT c TYPE ICEBERG_REST CONFIG {'uri' = '"+mock.URL+
		"', 'oauth_client_id' = 'app', 'oauth_client_secret' = 'right', 'vended_credentials' = TRUE}", fromJSON, toTable(name, "1h")))
	if commits.Load() != 1 || logins.Load() <= loads.Load() {
		t.Errorf("%d commits, %d logins, %d loads\n%s", commits.Load(), logins.Load(), loads.Load(), done.Stderr)
	}
}
