// SPDX-License-Identifier: Apache-2.0

// Package http_test runs endpoints, polling and the HTTP emitter in real nodes, against clients and
// servers on loopback.
package http_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

const (
	retry  = "RETRY POLICY BACKOFF 10ms MAX 100ms"
	acked  = "MODE ACK PARALLEL MAX 100 ACK TIMEOUT 5m " + retry
	noAck  = "MODE NO_ACK SEQUENTIAL"
	ndjson = "Content-Type: application/x-ndjson"
)

func startNode(t *testing.T, flags ...string) *nodes.Node {
	return nodes.Start(t, nodes.Options{Flags: flags})
}

// httpDomain is a domain with the schema item and the relay items. Its endpoint e has the path /in on a
// host that is named after the domain.
type httpDomain struct {
	*nodes.Session
	t      *testing.T
	node   *nodes.Node
	domain string
}

func newHTTPDomain(t *testing.T, n *nodes.Node, domain string) *httpDomain {
	return define(t, n, domain, "CREATE DOMAIN "+domain)
}

func define(t *testing.T, n *nodes.Node, domain, create string) *httpDomain {
	t.Helper()
	p := &httpDomain{n.DialFor(t), t, n, domain}
	p.Do(create)
	p.Use(domain)
	p.Do("CREATE SCHEMA item (id I64, name STRING OPTIONAL)", "CREATE RELAY items SCHEMA item UNBRANCHED",
		"CREATE VHOST v '"+p.host()+"'", "CREATE ENDPOINT e ON v PATH '/in' TYPE HTTP")
	return p
}

// Do executes statements that must complete, and returns the outcome of the last.
func (p *httpDomain) Do(statements ...string) client.Outcome {
	p.t.Helper()
	return p.Session.Do(strings.Join(statements, ";\n"))
}

func (p *httpDomain) host() string { return p.domain + ".example" }

// startToFile adds an emitter whose rows output returns, and starts the domain.
func (p *httpDomain) startToFile() {
	p.t.Helper()
	p.Do("CREATE EMITTER writer FROM items TO FILE '"+p.domain+".ndjson' ENCODE JSON", "START")
}

func (p *httpDomain) output() []string {
	return strings.Fields(p.node.Read(p.t, p.domain+".ndjson"))
}

// wantOutput checks the file at once, since a 200 promises that its rows are there.
func (p *httpDomain) wantOutput(want ...string) {
	p.t.Helper()
	if got := p.output(); !slices.Equal(got, want) {
		p.t.Fatalf("the output is\n%.2000s\nwant\n%.2000s", fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (p *httpDomain) awaitOutput(want ...string) {
	p.t.Helper()
	nodes.Eventually(p.t, "the rows arrive", func() bool { return len(p.output()) >= len(want) })
	p.wantOutput(want...)
}

// connect creates an HTTP client for url. config holds further entries, each after a comma.
func (p *httpDomain) connect(name, url, config string) {
	p.t.Helper()
	p.Do(fmt.Sprintf("CREATE CLIENT %s TYPE HTTP CONFIG {'endpoint' = '%s'%s}", name, url, config))
}

// emitTo adds the emitter sender, which posts each row to s.
func (p *httpDomain) emitTo(s *server) {
	p.t.Helper()
	p.connect("out", s.URL, ", 'timeout_ms' = 300000")
	p.Do("CREATE EMITTER sender FROM items TO HTTP out METHOD 'POST' PATH '/out' MODE ACK " + retry + " ENCODE JSON")
}

// begin executes a statement in the background and returns a function that waits for its success.
func (p *httpDomain) begin(statement string) (wait func()) {
	s := p.node.DialFor(p.t)
	s.Use(p.domain)
	done := make(chan error, 1)
	go func() {
		out, err := s.Try(statement)
		if err == nil && out.Disposition != client.Completed {
			err = fmt.Errorf("%+v", out.Diagnostics)
		}
		done <- err
	}()
	return func() {
		p.t.Helper()
		if err := <-done; err != nil {
			p.t.Fatalf("%s: %v", statement, err)
		}
	}
}

// reply is a response. Status 0 means that there was none, and text says why.
type reply struct {
	status int
	header http.Header
	text   string
}

func (r reply) want(t *testing.T, status int, texts ...string) reply {
	t.Helper()
	missing := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(r.text, text) })
	if r.status != status || missing {
		t.Fatalf("the response is %d %q, want %d with %q", r.status, r.text, status, texts)
	}
	return r
}

var sender = &http.Client{Timeout: 3 * time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// impatient is for probes that are repeated until the node is in the expected state.
var impatient = &http.Client{Timeout: time.Second, Transport: &http.Transport{}}

// send makes a request. Each header has the form "Name: value".
func send(c *http.Client, method, url, body string, headers ...string) reply {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return reply{text: err.Error()}
	}
	for _, header := range headers {
		if name, value, _ := strings.Cut(header, ": "); name == "Host" {
			request.Host = value
		} else {
			request.Header.Add(name, value)
		}
	}
	response, err := c.Do(request)
	if err != nil {
		return reply{text: err.Error()}
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return reply{response.StatusCode, response.Header, string(text)}
}

func (p *httpDomain) post(body string, headers ...string) reply {
	return p.postTo("/in", body, headers...)
}

func (p *httpDomain) postTo(path, body string, headers ...string) reply {
	return send(sender, "POST", "http://"+p.node.HTTP+path, body, append([]string{"Host: " + p.host()}, headers...)...)
}

// postAfterChange repeats a request while the ingestor is paused. Its source resumes asynchronously,
// possibly after an ALTER has completed.
func (p *httpDomain) postAfterChange(body string) (r reply) {
	p.t.Helper()
	nodes.Eventually(p.t, "the ingestor resumes", func() bool {
		r = p.post(body)
		return r.status != 503 || !strings.Contains(r.text, "paused")
	})
	return r
}

func (p *httpDomain) postLater(body string, headers ...string) <-chan reply {
	done := make(chan reply, 1)
	go func() { done <- p.post(body, headers...) }()
	return done
}

// item returns a row as it is both sent and written.
func item(id int) string { return fmt.Sprintf(`{"id":%d,"name":"n%[1]d"}`, id) }

func items(first, last int) (rows []string) {
	for id := first; id <= last; id++ {
		rows = append(rows, item(id))
	}
	return rows
}

func lines(rows []string) string { return strings.Join(rows, "\n") + "\n" }

// server records requests, and passes each to a handler with its number, from 0.
type server struct {
	*httptest.Server
	mu       sync.Mutex
	requests []received
}

type received struct {
	method, target, body string
	header               http.Header
	at                   time.Time
}

type handler func(n int, w http.ResponseWriter, r *http.Request)

func newServer(t *testing.T, h handler) *server {
	s := unstartedServer(t, h)
	s.Start()
	return s
}

func unstartedServer(t *testing.T, h handler) *server {
	s := &server{}
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		n := len(s.requests)
		s.requests = append(s.requests, received{r.Method, r.RequestURI, string(body), r.Header.Clone(), time.Now()})
		s.mu.Unlock()
		if h != nil {
			h(n, w, r)
		}
	}))
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	return s
}

// stalledServer responds to nothing until release is called.
func stalledServer(t *testing.T) (s *server, release func()) {
	gate := make(chan struct{})
	s = newServer(t, func(int, http.ResponseWriter, *http.Request) { <-gate })
	release = sync.OnceFunc(func() { close(gate) })
	t.Cleanup(release)
	return s, release
}

func (s *server) seen() []received {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

func (s *server) bodies() (bodies []string) {
	for _, r := range s.seen() {
		bodies = append(bodies, r.body)
	}
	return bodies
}

func (s *server) await(t *testing.T, count int) []received {
	t.Helper()
	nodes.Eventually(t, fmt.Sprint(count, " requests arrive"), func() bool { return len(s.seen()) >= count })
	return s.seen()
}

func (s *server) wantBodies(t *testing.T, want ...string) {
	t.Helper()
	s.await(t, len(want))
	if got := s.bodies(); !slices.Equal(got, want) {
		t.Fatalf("the server received %q, want %q", got, want)
	}
}
