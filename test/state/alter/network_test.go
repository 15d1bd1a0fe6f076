// SPDX-License-Identifier: Apache-2.0

package alter

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// recorder is an HTTP server that answers polls with one row and records all other requests.
type recorder struct {
	mu       sync.Mutex
	requests []string
}

func (r *recorder) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if req.Method == http.MethodGet {
		_, _ = io.WriteString(w, `{"id":-1}`)
		return
	}
	body, _ := io.ReadAll(req.Body)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, strings.TrimSpace(req.Method+" "+req.URL.Path+" "+string(body)))
}

func (r *recorder) has(request string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.requests, request)
}

// TestNetworkOperatorsChangeLive creates, alters and drops endpoints, HTTP sources and HTTP sinks in a
// running domain, and sends a row after each change.
func TestNetworkOperatorsChangeLive(t *testing.T) {
	sink := &recorder{}
	server := httptest.NewServer(sink)
	t.Cleanup(server.Close)
	node := nodes.Start(t, nodes.Options{})
	s := node.DialFor(t)
	s.CreateDomain("d")
	s.Do("CREATE SCHEMA row (id I64);\nCREATE RELAY rows SCHEMA row UNBRANCHED;\nSTART")

	change := func(level model.Level, text string) {
		t.Helper()
		if out := s.Do(text); !strings.Contains(out.Text, "quiesce level: "+level.String()) {
			t.Fatalf("%s\nanswered %q, want the level %s", text, out.Text, level)
		}
	}
	// post repeats a request with a new row until it gets the status, and returns the row's id.
	id := 0
	post := func(path, token string, status int) int {
		t.Helper()
		nodes.Eventually(t, fmt.Sprintf("status %d at %s", status, path), func() bool {
			id++
			body := strings.NewReader(fmt.Sprintf(`{"id":%d}`, id))
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+node.HTTP+path, body)
			nodes.NoError(t, err)
			req.Header.Set("Authorization", "Bearer "+token)
			resp, err := server.Client().Do(req)
			nodes.NoError(t, err)
			defer resp.Body.Close()
			return resp.StatusCode == status
		})
		return id
	}
	await := func(format string, args ...any) {
		t.Helper()
		request := fmt.Sprintf(format, args...)
		nodes.Eventually(t, request, func() bool { return sink.has(request) })
	}

	change(dynamic, "CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '"+server.URL+"'}")
	change(dynamic, "CREATE EMITTER out FROM rows TO HTTP api ENCODE JSON")
	change(dynamic, "CREATE VHOST v '127.0.0.1'")
	change(dynamic, "CREATE ENDPOINT a ON v PATH '/a' TYPE HTTP")
	change(dynamic, "CREATE ENDPOINT b ON v PATH '/b' TYPE HTTP WITH TOKEN 'old'")
	post("/a", "", http.StatusServiceUnavailable)
	change(dynamic, "CREATE INGESTOR in FROM ENDPOINT a DECODE JSON TO rows")
	await(`POST / {"id":%d}`, post("/a", "", http.StatusOK))

	change(entityPause, "ALTER EMITTER out SET TO HTTP api METHOD 'PUT' PATH concat('/', id AS STRING) ENCODE JSON")
	await(`PUT /%d {"id":%[1]d}`, post("/a", "", http.StatusOK))

	change(entityPause, "ALTER INGESTOR in SET FROM ENDPOINT b MODE NO_ACK SEQUENTIAL, SET QUIESCE BUFFER MAX SIZE 1MiB")
	post("/a", "", http.StatusServiceUnavailable)
	await(`PUT /%d {"id":%[1]d}`, post("/b", "old", http.StatusAccepted))

	change(domainPause, "BEGIN; DROP ENDPOINT b; CREATE ENDPOINT b ON v PATH '/c' TYPE HTTP WITH TOKEN 'new'; COMMIT")
	post("/b", "old", http.StatusNotFound)
	post("/c", "old", http.StatusUnauthorized)
	await(`PUT /%d {"id":%[1]d}`, post("/c", "new", http.StatusAccepted))

	// A source polls at once when it opens, so the interval does not matter.
	change(entityPause, "ALTER INGESTOR in SET FROM HTTP api EVERY 1h")
	await(`PUT /-1 {"id":-1}`)
	change(dynamic, "DROP ENDPOINT b")
	post("/c", "new", http.StatusNotFound)
	change(dynamic, "DROP INGESTOR in")
	change(dynamic, "DROP EMITTER out")
}
