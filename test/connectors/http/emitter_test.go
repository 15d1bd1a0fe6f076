// SPDX-License-Identifier: Apache-2.0

package http_test

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestEmitter(t *testing.T) {
	onOneNode(t, map[string]func(*testing.T, *httpDomain){
		"request": testRequest, "statuses": testStatuses, "invalid": testInvalidRequests, "responses": testOddResponses,
		"formats": testEmitterFormats, "rotation": testAuthorizationRotates, "frozen": testRetriesAreFrozen,
	})
}

func (p *httpDomain) readEndpoint() {
	p.t.Helper()
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e " + acked + " DECODE JSON TO items")
}

// keepErrors returns an error policy whose rows are written to the file of output, as the id and code.
func (p *httpDomain) keepErrors() string {
	p.t.Helper()
	p.Do("CREATE SCHEMA failure (id I64, code STRING)", "CREATE RELAY failures SCHEMA failure UNBRANCHED",
		"CREATE EMITTER failed FROM failures TO FILE '"+p.domain+".ndjson' ENCODE JSON")
	return " ON MESSAGE ERROR SEND TO failures SET id = input.id, code = error.code"
}

func testRequest(t *testing.T, p *httpDomain) {
	s := newServer(t, func(_ int, w http.ResponseWriter, _ *http.Request) { w.Header().Set("Set-Cookie", "a=b") })
	p.readEndpoint()
	p.connect("out", s.URL, ", 'method' = 'DELETE', 'authorization' = 'Bearer t'")
	p.Do("CREATE EMITTER sender FROM items TO HTTP out METHOD 'pUt' PATH coalesce(input.name, '/') ENCODE JSON INHERIT id "+
		"INVOKE write_header('X-Id', 'replaced'), write_header('x-id', coalesce(input.name, '')), write_header('X-Empty', '')",
		"START")
	targets := [][2]string{{"/a%2Fb?z=1&a=b+c", "/a%2Fb?z=1&a=b+c"}, {"/é?", "/%C3%A9?"}, {"/a:b|c", "/a:b|c"}}
	for i, target := range targets {
		p.post(fmt.Sprintf(`{"id":%d,"name":%q}`, i, target[0])).want(t, 200)
		r := s.seen()[i]
		body := fmt.Sprintf(`{"id":%d}`, i)
		header := http.Header{
			"Accept": {"*/*"}, "Authorization": {"Bearer t"}, "Content-Length": {strconv.Itoa(len(body))},
			"Content-Type": {"application/json"},
			"User-Agent":   {"nervix"}, "X-Empty": {""}, "X-Id": {target[0]},
		}
		if r.method != "pUt" || r.target != target[1] || r.body != body || fmt.Sprint(r.header) != fmt.Sprint(header) {
			t.Errorf("the request for %s is %+v", target[0], r)
		}
	}
}

// req: P-054
func testStatuses(t *testing.T, p *httpDomain) {
	delivered, rejected := []int{200, 201, 204, 299}, []int{301, 302, 304, 307, 400, 404, 409, 413, 422}
	retried := []int{401, 403, 407, 408, 425, 429, 500, 503, 599}
	var script []int
	var bodies, failures []string
	for _, status := range delivered {
		script, bodies = append(script, status), append(bodies, item(status))
	}
	for i := range retried {
		script = append(script, rejected[i], retried[i], 200)
		bodies = append(bodies, item(rejected[i]), item(retried[i]), item(retried[i]))
		failures = append(failures, fmt.Sprintf(`{"id":%d,"code":"external"}`, rejected[i]))
	}
	s := newServer(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(script[min(n, len(script)-1)])
	})
	p.readEndpoint()
	p.connect("out", s.URL, "")
	p.Do("CREATE EMITTER sender FROM items TO HTTP out METHOD 'POST' PATH '/' MODE ACK "+retry+" ENCODE JSON"+p.keepErrors(), "START")
	var rows []string
	for i, body := range bodies {
		if i == 0 || body != bodies[i-1] {
			rows = append(rows, body)
		}
	}
	p.post(lines(rows), ndjson).want(t, 200)
	s.wantBodies(t, bodies...)
	p.wantOutput(failures...)
}

func testInvalidRequests(t *testing.T, p *httpDomain) {
	s := newServer(t, nil)
	p.readEndpoint()
	p.connect("out", s.URL, "")
	p.connect("deep", s.URL+"/path", "")
	for _, sink := range []string{
		"out METHOD 'GET' PATH '/' ENCODE JSON", "out METHOD 'POST' PATH 'x' ENCODE JSON", "deep METHOD 'POST' PATH '/' ENCODE JSON",
		"out METHOD 'POST' PATH '/' ENCODE JSON INVOKE write_header('Host', 'x')",
	} {
		p.Refused("CREATE EMITTER sender FROM items TO HTTP " + sink)
	}
	p.Do("CREATE EMITTER sender FROM items TO HTTP out METHOD 'POST' PATH coalesce(input.name, '/') ENCODE JSON"+p.keepErrors(), "START")
	good := `{"id":4,"name":"/ok"}`
	p.post(lines([]string{`{"id":1,"name":"//other/"}`, `{"id":2,"name":"/a\r\nX: y"}`, `{"id":3,"name":"/%"}`, good}), ndjson).want(t, 200)
	s.wantBodies(t, good)
	p.wantOutput(`{"id":1,"code":"validation"}`, `{"id":2,"code":"validation"}`, `{"id":3,"code":"validation"}`)
}

// respondRaw writes text in place of a response and closes the connection.
func respondRaw(w http.ResponseWriter, text string) {
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		_, _ = io.WriteString(conn, text)
		_ = conn.Close()
	}
}

func testOddResponses(t *testing.T, p *httpDomain) {
	const ok = "HTTP/1.1 200 OK\r\n"
	retried := []string{
		"", "garbage\r\n\r\n", ok + "Content-Length: 0\r\n", ok + strings.Repeat("X: y\r\n", 129) + "\r\n",
		ok + "X: " + strings.Repeat("y", 80<<10) + "\r\n\r\n",
	}
	final := []string{
		"HTTP/1.1 103 Early Hints\r\n\r\n" + ok + "Connection: close\r\n\r\n",
		ok + "Content-Length: 10\r\n\r\nshort",
		"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: other\r\n\r\n",
	}
	script := append(retried, final...)
	s := newServer(t, func(n int, w http.ResponseWriter, r *http.Request) {
		if n < len(script) {
			respondRaw(w, script[n])
			return
		}
		_ = http.NewResponseController(w).Flush() // the body never ends
		<-r.Context().Done()
	})
	p.readEndpoint()
	p.connect("out", s.URL, ", 'timeout_ms' = 300000")
	p.Do("CREATE EMITTER sender FROM items TO HTTP out MODE ACK "+retry+" ENCODE JSON"+p.keepErrors(), "START")
	p.post(lines(items(1, 5)), ndjson).want(t, 200)
	s.wantBodies(t, item(1), item(1), item(1), item(1), item(1), item(1), item(2), item(3), item(4), item(5))
	p.wantOutput(`{"id":3,"code":"external"}`)
}

func testEmitterFormats(t *testing.T, p *httpDomain) {
	csv, none := newServer(t, nil), newServer(t, nil)
	p.readEndpoint()
	p.connect("a", csv.URL, "")
	p.connect("b", none.URL, "")
	p.Do("CREATE EMITTER sheet FROM items TO HTTP a ENCODE CSV",
		"CREATE EMITTER ping FROM items TO HTTP b METHOD 'GET' PATH concat('/', coalesce(input.name, '')) WITHOUT BODY", "START")
	p.post(lines(items(1, 2)), ndjson).want(t, 200)
	csv.wantBodies(t, "id,name\n1,n1\n", "id,name\n2,n2\n")
	if r := none.seen(); len(r) != 2 || r[1].method != "GET" || r[1].target != "/n2" || r[1].body != "" {
		t.Errorf("the requests without a body are %+v", r)
	}
}

// A secret is read again after a failed login, by an emitter and by a polling source.
func testAuthorizationRotates(t *testing.T, p *httpDomain) {
	var polled atomic.Bool
	s := newServer(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer new-s3cret" {
			w.WriteHeader(401)
		} else if w.WriteHeader(204); r.Method == "GET" {
			polled.Store(true)
		}
	})
	secret := filepath.Join(p.node.Data, "secrets", "api")
	nodes.WriteFile(t, secret, []byte("old-s3cret\n"))
	p.readEndpoint()
	p.connect("out", s.URL, ", 'authorization' = 'Bearer {{ secret.api }}'")
	p.Do("CREATE EMITTER sender FROM items TO HTTP out MODE ACK "+retry+" ENCODE JSON",
		"CREATE INGESTOR poller FROM HTTP out EVERY 50ms DECODE JSON TO items", "START")
	response := p.postLater(item(1))
	p.AwaitDescribed("EMITTER sender", "status 401")
	p.AwaitDescribed("INGESTOR poller", "status 401")
	nodes.WriteFile(t, secret, []byte("new-s3cret\n"))
	(<-response).want(t, 200)
	nodes.Eventually(t, "a poll succeeds", polled.Load)
	if strings.Contains(p.node.Log(), "s3cret") {
		t.Error("the log has the secret")
	}
}

// req: C-123
func testRetriesAreFrozen(t *testing.T, p *httpDomain) {
	var healthy atomic.Bool
	s := newServer(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
		if !healthy.Load() {
			w.WriteHeader(503)
		}
	})
	p.readEndpoint()
	p.connect("out", s.URL, "")
	p.Do("CREATE EMITTER sender FROM items TO HTTP out METHOD 'POST' PATH '/old' MODE ACK "+retry+
		" ENCODE JSON INVOKE write_header('X-Time', CAST(now() AS STRING))", "START")
	response := p.postLater(item(1))
	s.await(t, 2)
	wait := p.begin("ALTER EMITTER sender SET TO HTTP out METHOD 'PUT' PATH '/new' ENCODE JSON")
	s.await(t, len(s.seen())+3)
	healthy.Store(true)
	wait()
	(<-response).want(t, 200)
	retries := s.seen()
	for _, r := range retries {
		if r.method != "POST" || r.target != "/old" || r.body != item(1) || r.header.Get("X-Time") != retries[0].header.Get("X-Time") {
			t.Fatalf("%+v was retried as %+v", retries[0], r)
		}
	}
	p.postAfterChange(item(2)).want(t, 200)
	if r := s.seen()[len(retries)]; r.method != "PUT" || r.target != "/new" {
		t.Errorf("the request after ALTER is %+v", r)
	}
}

// Timeouts, backoff and Retry-After take real time, however fast the domain's clock runs.
func TestEmitterWaitsInRealTime(t *testing.T) {
	// req: C-123
	if testing.Short() {
		t.Skip("waits for several seconds")
	}
	t.Parallel()
	var date atomic.Int64
	s := newServer(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		switch n {
		case 0:
			w.WriteHeader(500)
		case 1:
			w.Header().Set("Retry-After", "2")
			w.WriteHeader(429)
		case 2:
			date.Store(time.Now().Unix() + 3)
			w.Header().Set("Retry-After", time.Unix(date.Load(), 0).UTC().Format(http.TimeFormat))
			w.WriteHeader(503)
		}
	})
	silent, release := stalledServer(t)
	p := define(t, startNode(t), "fast", "CREATE PACED DOMAIN fast WITH PERIOD 1h SKEW 1h")
	p.connect("out", s.URL, ", 'timeout_ms' = 300000")
	p.connect("silent", silent.URL, ", 'timeout_ms' = 1000")
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e "+acked+" DECODE JSON TIMESTAMP NOW TO items",
		"CREATE EMITTER sender FROM items TO HTTP out MODE ACK RETRY POLICY BACKOFF 500ms MAX 500ms ENCODE JSON",
		"CREATE EMITTER waiter FROM items TO HTTP silent MODE ACK "+retry+" ENCODE JSON",
		"START AT '2030-01-01T00:00:00Z' TIME RATE 100.0")
	began := time.Now()
	response := p.postLater(item(1))
	if second := silent.await(t, 2)[1]; second.at.Sub(began) < time.Second {
		t.Errorf("a timeout of 1s ended after %v", second.at.Sub(began))
	}
	p.AwaitDescribed("EMITTER waiter", "timeout_ms")
	release()
	(<-response).want(t, 200)
	r := s.seen()
	if backoff, seconds := r[1].at.Sub(r[0].at), r[2].at.Sub(r[1].at); backoff < 400*time.Millisecond || seconds < 2*time.Second {
		t.Errorf("a backoff of 500ms took %v, and a Retry-After of 2s took %v", backoff, seconds)
	}
	if early := time.Unix(date.Load(), 0).Sub(r[3].at); early > 100*time.Millisecond {
		t.Errorf("a request came %v before the date in Retry-After", early)
	}
}

// A flush that outlasts an attempt is neither cancelled nor repeated
// (Aiven-Open/http-connector-for-apache-kafka#265).
func TestSlowServerGetsNoDuplicates(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for several seconds")
	}
	t.Parallel()
	s := newServer(t, func(int, http.ResponseWriter, *http.Request) { time.Sleep(100 * time.Millisecond) })
	p := newHTTPDomain(t, startNode(t), "slow")
	p.readEndpoint()
	p.emitTo(s)
	p.Do("START")
	rows := items(1, soak.Count(25, 700))
	p.post(lines(rows), ndjson).want(t, 200)
	s.wantBodies(t, rows...)
}
