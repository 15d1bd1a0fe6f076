// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// registry is a mock of Confluent's schema registry. It compares schemas as text.
type registry struct {
	*httptest.Server
	down atomic.Bool

	mu      sync.Mutex
	schemas []registered // the id is the index plus 1
}

type registered struct {
	Subject    string          `json:"subject"`
	ID         int             `json:"id"`
	Version    int             `json:"version"`
	Schema     string          `json:"schema"`
	Type       string          `json:"schemaType,omitempty"`
	References json.RawMessage `json:"references,omitempty"`
}

const registryPassword = "p@ss/word"

func newRegistry(t *testing.T) *registry {
	r, mux := new(registry), http.NewServeMux()
	handle := func(pattern string, code int, find func(q *http.Request, body registered, versions []registered) any) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, q *http.Request) {
			r.mu.Lock()
			defer r.mu.Unlock()
			var body registered
			_ = json.NewDecoder(q.Body).Decode(&body)
			versions := slices.DeleteFunc(slices.Clone(r.schemas), func(s registered) bool { return s.Subject != q.PathValue("subject") })
			found := find(q, body, versions)
			if found == nil {
				w.WriteHeader(http.StatusNotFound)
				found = map[string]any{"error_code": code, "message": "not found"}
			}
			_ = json.NewEncoder(w).Encode(found)
		})
	}
	nth := func(list []registered, number string) any {
		if n, _ := strconv.Atoi(number); n >= 1 && n <= len(list) {
			return list[n-1]
		}
		return nil
	}
	lookup := func(_ *http.Request, body registered, versions []registered) any {
		return nth(versions, fmt.Sprint(1+slices.IndexFunc(versions, func(s registered) bool { return s.Schema == body.Schema })))
	}
	handle("GET /schemas/ids/{id}", 40403, func(q *http.Request, _ registered, _ []registered) any { return nth(r.schemas, q.PathValue("id")) })
	handle("POST /subjects/{subject}", 40403, lookup)
	handle("GET /subjects/{subject}/versions/{version}", 40402, func(q *http.Request, _ registered, versions []registered) any {
		return nth(versions, strings.Replace(q.PathValue("version"), "latest", fmt.Sprint(len(versions)), 1))
	})
	handle("GET /subjects/{subject}/versions", 40401, func(_ *http.Request, _ registered, versions []registered) any {
		numbers := []int{}
		for _, s := range versions {
			numbers = append(numbers, s.Version)
		}
		return numbers
	})
	handle("POST /subjects/{subject}/versions", 0, func(q *http.Request, body registered, versions []registered) any {
		if found := lookup(q, body, versions); found != nil {
			return found
		}
		body.Subject, body.ID, body.Version = q.PathValue("subject"), len(r.schemas)+1, len(versions)+1
		r.schemas = append(r.schemas, body)
		return body
	})
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if _, password, _ := q.BasicAuth(); r.down.Load() {
			http.NotFound(w, q) // as a proxy without a backend does
		} else if password != registryPassword {
			w.WriteHeader(http.StatusUnauthorized)
		} else {
			mux.ServeHTTP(w, q)
		}
	}))
	t.Cleanup(r.Close)
	return r
}

func (r *registry) host() string { return strings.TrimPrefix(r.URL, "http://") }

// config returns the CONFIG entries for the registry. Its password is the secret "registry".
func (r *registry) config(register bool) string {
	return fmt.Sprintf("'schema.registry.url' = 'http://app:{{ secret.registry }}@%s', 'auto.register.schemas' = %v", r.host(), register)
}

// confluent runs a function of testdata/confluent.py, which uses Confluent's serializers.
func (w *topicPair) confluent(r *registry, function, topic string) string {
	w.t.Helper()
	return nodes.Pipe(w.t, "", servers.Python(w.t), "-B", "testdata/confluent.py", w.broker.Addr, r.URL, "app:"+registryPassword, function, topic)
}

func (w *topicPair) expectConfluent(r *registry, function, want string) {
	w.t.Helper()
	w.awaitCommitted()
	if got := w.confluent(r, function, w.out); got != want {
		w.t.Errorf("Confluent's deserializer reads\n%swant\n%s", got, want)
	}
}

const ordersPipeline = `CREATE SCHEMA failure (pos I64, why STRING, payload BYTES);
CREATE RELAY orders SCHEMA purchase UNBRANCHED;
CREATE RELAY failures SCHEMA failure UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY $GROUP DECODE USING c
  TO orders ON MESSAGE ERROR SEND TO failures SET pos = metadata.offset, why = error.message, payload = error.payload;
CREATE EMITTER drain FROM orders TO KAFKA k TOPIC $OUT ENCODE USING c;
CREATE EMITTER dead FROM failures TO FILE 'failures.ndjson' ENCODE JSON;
`

func (w *topicPair) defineAvro(r *registry, register bool) {
	w.Node.SetSecret("registry", registryPassword)
	w.CreateDomain("d")
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER, ` + r.config(register) + `};
CREATE SCHEMA purchase (id I64, name STRING OPTIONAL);
CREATE WIRE AVRO SCHEMA w MODE LOOSE (id LONG, name STRING OPTIONAL);
CREATE CODEC c FROM WIRE AVRO SCHEMA w TO SCHEMA purchase;
` + ordersPipeline)
}

func (w *topicPair) expectFailures(reasons ...string) {
	w.t.Helper()
	lines := strings.Split(strings.TrimSpace(w.failures()), "\n")
	for i, reason := range reasons {
		if len(lines) != len(reasons) || !strings.Contains(lines[i], reason) {
			w.t.Fatalf("the failures are\n%s\nwant %q", w.failures(), reasons)
		}
	}
}

const avroOutput = `{"id": 1, "name": null}
{"id": 2, "name": "ann"}
{"id": 3, "name": null}
{"id": 4, "name": "bob"}
`

// The topic interleaves three versions of a schema, one with a reference, and three bad records.
func TestAvroSchemaEvolution(t *testing.T) {
	t.Parallel()
	w, r := start(t, 1), newRegistry(t)
	w.confluent(r, "write_avro", w.in)
	w.defineAvro(r, true)

	w.Node.SetSecret("registry", "wrong")
	w.expectRefused("START", r.host(), "authentication failed")
	w.Node.SetSecret("registry", registryPassword)

	r.down.Store(true)
	w.do("START")
	w.AwaitMatch("INGESTOR feed", r.host()+": status 404")
	w.AwaitMatch("EMITTER drain", r.host()+": status 404")
	r.down.Store(false)

	w.expectConfluent(r, "read_avro", avroOutput)
	w.expectFailures("schema id 999 is unknown", "zero byte", "invalid Avro")
	// The payloads are in base64. The first and last begin with a schema id.
	w.expectFailures(`"payload":"AAAAA+cC"`, `"payload":"eyJpZCI6IDV9"`, `"payload":"AAAA`)
	nodes.Poll(w.t, "the error is cleared", func() bool { return w.ingestor().Transient == "" })
}

// Without auto.register.schemas the sink waits for a version with its fields, whatever that is named.
func TestSinkUsesARegisteredSchema(t *testing.T) {
	t.Parallel()
	w, r := start(t, 1), newRegistry(t)
	w.confluent(r, "write_avro", w.in)
	w.defineAvro(r, false)
	w.do("START")
	w.AwaitMatch("EMITTER drain", w.out+"-value.*auto.register.schemas")
	w.confluent(r, "register_avro", w.out)
	w.expectConfluent(r, "read_avro", avroOutput)
}

// The message is nested, and has other indexes in each writer's file and in ours.
func TestProtobufMessageIndexes(t *testing.T) {
	t.Parallel()
	w, r := start(t, 1), newRegistry(t)
	w.confluent(r, "write_protobuf", w.in)
	w.Node.SetSecret("registry", registryPassword)
	protos := t.TempDir()
	nodes.WriteFile(t, protos+"/money.proto", []byte(`syntax = "proto3"; package shop; message Money { int64 cents = 1; }`))
	nodes.WriteFile(t, protos+"/shop.proto", []byte(`syntax = "proto3"; package shop; import "money.proto";
message A {} message B {}
message Events { message Refund {} message Order { int64 id = 1; optional string name = 2; Money price = 9; } }`))
	w.CreateDomain("d")
	w.do("CREATE RESOURCE protos")
	_, err := w.Upload(t.Context(), client.UploadOptions{Domain: "d", Resource: "protos", Directory: protos})
	nodes.NoError(w.t, err)
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER, ` + r.config(true) + `};
CREATE SCHEMA purchase (id I64, name STRING OPTIONAL);
CREATE CODEC c FROM PROTOBUF USING RESOURCE protos VERSION 1 CONFIG {} MESSAGE 'shop.Events.Order' TO SCHEMA purchase;
` + ordersPipeline + "START;\n")
	w.expectConfluent(r, "read_protobuf", `[2, 1] shop.Events.Order {"id": "1"}
[2, 1] shop.Events.Order {"id": "2", "name": "ann"}
`)
	w.expectFailures("another message")
}

func TestColumnsFromTheRegistry(t *testing.T) {
	t.Parallel()
	w, r := start(t, 1), newRegistry(t)
	w.confluent(r, "write_wide_avro", w.in)
	w.confluent(r, "write_wide_protobuf", w.out)
	w.allowOnTopic(w.out, kadm.OpRead)
	w.allowOnTopic(w.in, kadm.OpDescribeConfigs)
	w.Node.SetSecret("registry", registryPassword)
	w.CreateDomain("d")
	w.do("CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER, " + r.config(false) + "}")
	avro, protobuf := " FROM KAFKA k TOPIC '"+w.in+"' OFFSET BY DOMAIN", " FROM KAFKA k TOPIC '"+w.out+"' OFFSET BY DOMAIN"
	w.expectRefused("CREATE TABLE a (LIKE SOURCE)"+avro+" DECODE PROTOBUF", "is of type AVRO")
	w.expectRefused("CREATE TABLE a (LIKE SOURCE)"+avro+" DECODE AVRO", "no SQL type", "`next`")
	w.do("CREATE TABLE a (LIKE SOURCE EXCLUDE (next), PRIMARY KEY (id))" + avro + " DECODE AVRO")
	w.do("CREATE TABLE p (LIKE SOURCE)" + protobuf + " DECODE PROTOBUF")
	w.do("CREATE MATERIALIZED VIEW v AS SELECT * FROM p")
	w.do("START")
	awaitRow := func(query string) {
		t.Helper()
		nodes.Poll(t, query+" has a row", func() bool { return strings.Contains(w.Do(query).Text, "ann") })
	}
	awaitRow("SELECT * FROM a")
	awaitRow("SELECT * FROM v")
	nodes.Contains(t, w.Do("SELECT * FROM a FORMAT JSON").Data,
		`{"id":1,"buyerName":"ann","price":1.25,"day":"1970-01-02`, `"at":"1970-01-01T00:00:01+00:00","state":"OPEN"`,
		`"lines":[{"id":2}],"labels":{"k":0.5},"least":-9223372036854775808,"ratio":0.25,"paid":true,"raw":"AP8="`,
		`"wide":"-1.5","token":"123e4567-e89b-12d3-a456-426655440000","until":"9999-12-31`, `"days":["0001-01-01`,
		`"clock":1500,"local":"1969-12-31T23:59:59.999999+00:00","never":null,"absent":null}`)
	nodes.Contains(t, w.Do("SELECT * FROM v FORMAT JSON").Data,
		`{"id":1,"buyerName":"ann","prices":[{"unitCents":7}],"at":"1970-01-01T00:00:01+00:00","flags":{"k":true}`,
		`"most":18446744073709551615,"delta":-1,"state":"OPEN","raw":"AP8=","absent":null,"zero":0}`)

	// A later view replays the topic with an ingestor of its own, which needs the message too.
	w.do("CREATE MATERIALIZED VIEW late AS SELECT * FROM p")
	awaitRow("SELECT * FROM late")
}
