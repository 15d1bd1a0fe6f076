// SPDX-License-Identifier: Apache-2.0

package http_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestPolling(t *testing.T) {
	onOneNode(t, map[string]func(*testing.T, *httpDomain){
		"bodies": testPolledBodies, "csv": testPolledCSV, "failure": testFailedPoll,
		"oldest": func(t *testing.T, p *httpDomain) { testPollBuffer(t, p, "OLDEST", 5, 6) },
		"newest": func(t *testing.T, p *httpDomain) { testPollBuffer(t, p, "NEWEST", 2, 3) },
	})
}

// scripted responds with each of responses once, and then with 204.
func scripted(responses ...string) handler {
	return func(n int, w http.ResponseWriter, _ *http.Request) {
		if n < len(responses) {
			respondRaw(w, responses[n])
		} else {
			w.WriteHeader(204)
		}
	}
}

func response(status int, body string, headers ...string) string {
	headers = append(headers, "Connection: close", fmt.Sprint("Content-Length: ", len(body)))
	return fmt.Sprintf("HTTP/1.1 %d X\r\n%s\r\n\r\n%s", status, strings.Join(headers, "\r\n"), body)
}

func testPolledBodies(t *testing.T, p *httpDomain) {
	lost := lines(items(9000, 9100))
	whole := response(200, lost, ndjson)
	s := newServer(t, scripted(
		response(200, "{\n\"id\": 1,\n\"name\": \"n1\"\n}"),
		response(204, ""),
		response(500, item(0)),
		response(302, item(0), "Location: /elsewhere"),
		whole[:len(whole)-1],
		response(200, nodes.Gzip(lost)[:100], ndjson, "Content-Encoding: gzip"),
		response(200, nodes.Gzip(item(0)+strings.Repeat(" ", 16<<20)), "Content-Encoding: gzip"),
		response(200, "["+item(2)+","+item(3)+"]"),
		response(200, nodes.Gzip(lines(items(4, 15_000))), ndjson, "Content-Encoding: gzip"),
		response(200, "{"),
		response(200, item(15_001)),
	))
	p.connect("api", strings.Replace(s.URL, "//", "//user:pass@", 1)+"/feed?all=1", ", 'method' = 'POST'")
	p.Do("CREATE INGESTOR poller FROM HTTP api EVERY 5ms DECODE JSON TO items ON MESSAGE ERROR LOG")
	p.startToFile()
	p.awaitOutput(items(1, 15_001)...)
	for _, r := range s.seen() {
		if r.method != "POST" || r.target != "/feed?all=1" || r.header.Get("Authorization") != "Basic dXNlcjpwYXNz" {
			t.Fatalf("the request is %+v", r)
		}
	}
}

func testPolledCSV(t *testing.T, p *httpDomain) {
	s := newServer(t, scripted(response(200, "id,name\n1,1\n", "X-Prefix: n"), response(200, "name;id\nn2;2\nn3;3")))
	p.connect("api", s.URL, "")
	p.Do("CREATE INGESTOR poller FROM HTTP api EVERY 5ms DECODE CSV TO items INHERIT id " +
		"SET name = concat(coalesce(read_header('x-prefix'), ''), input.name)")
	p.startToFile()
	p.awaitOutput(items(1, 3)...)
}

func testFailedPoll(t *testing.T, p *httpDomain) {
	var up atomic.Bool
	s := newServer(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
		if up.Load() {
			w.WriteHeader(204)
		} else {
			respondRaw(w, "")
		}
	})
	p.connect("api", s.URL+"/?key=private", "")
	p.Do("CREATE INGESTOR poller FROM HTTP api EVERY 20ms DECODE JSON TO items")
	p.startToFile()
	p.AwaitDescribed("INGESTOR poller", "the request to "+s.Listener.Addr().String()+" failed")
	if text := p.Ingestor("poller").Transient; strings.Contains(text+p.node.Log(), "private") {
		t.Errorf("the error or the log has the query: %s", text)
	}
	up.Store(true)
	nodes.Eventually(t, "the error is cleared", func() bool { return p.Ingestor("poller").Transient == "" })
	p.wantOutput()
}

// testPollBuffer polls rows 2 to 6 during a pause, with room for two of them.
func testPollBuffer(t *testing.T, p *httpDomain, side string, kept ...int) {
	var paused atomic.Bool
	var last atomic.Int64
	api := newServer(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		if n == 0 || paused.Load() {
			if id := last.Add(1); id <= 6 {
				_, _ = io.WriteString(w, item(int(id)))
				return
			}
		}
		w.WriteHeader(204)
	})
	s, release := stalledServer(t)
	p.connect("api", api.URL, "")
	source := fmt.Sprintf("FROM HTTP api EVERY %%s ON QUIESCE BUFFER MAX SIZE %dB ON OVERFLOW DROP %s", 2*len(item(2)), side)
	p.Do("CREATE INGESTOR reader " + fmt.Sprintf(source, "10ms") + " DECODE JSON TO items")
	p.emitTo(s)
	p.Do("START")
	s.await(t, 1)
	wait := p.begin("ALTER INGESTOR reader SET " + fmt.Sprintf(source, "1h")) // reopens the source
	p.AwaitDescribed("INGESTOR reader", "quiesced")
	api.await(t, len(api.seen())+3) // the connector has been told by now
	paused.Store(true)
	nodes.Eventually(t, "polls continue", func() bool { return last.Load() > 6 })
	p.AwaitDescribed("INGESTOR reader", "dropped=3") // before the change restarts the ingestor and its counters
	p.awaitBacklog(t, 2, 2*len(item(2)))
	release()
	wait()
	s.wantBodies(t, item(1), item(kept[0]), item(kept[1]))
	p.awaitBacklog(t, 0, 0)
}

// The first poll is immediate, later ones follow the domain's clock, and a stall yields one poll
// instead of a burst. Load can only reduce the number of polls, so each check is an upper bound.
func TestPollCadence(t *testing.T) {
	// req: C-140 C-141
	if testing.Short() {
		t.Skip("waits for several seconds")
	}
	t.Parallel()
	const interval = 200 * time.Millisecond // an hour of domain time
	var resumed atomic.Pointer[time.Time]
	s := newServer(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		if n == 1 {
			time.Sleep(10 * interval)
			resumed.Store(new(time.Now()))
		}
		w.WriteHeader(204)
	})
	rare := newServer(t, scripted())
	p := define(t, startNode(t), "paced", "CREATE PACED DOMAIN paced WITH PERIOD 1h SKEW 1h")
	p.connect("api", s.URL, "")
	p.connect("rare", rare.URL, "")
	p.Do("CREATE INGESTOR hourly FROM HTTP api EVERY 1h DECODE JSON TIMESTAMP NOW TO items",
		"CREATE INGESTOR seldom FROM HTTP rare EVERY 100000h DECODE JSON TIMESTAMP NOW TO items",
		"START AT '2030-01-01T00:00:00Z' TIME RATE 18000.0")
	// Poll 2 makes up for the stall. Polls 3 to 7 each wait for a boundary of their own.
	if took := s.await(t, 8)[7].at.Sub(*resumed.Load()); took < 3*interval {
		t.Errorf("six polls within %v after a stall", took)
	}
	if polls := len(rare.await(t, 1)); polls != 1 {
		t.Errorf("%d polls within the first interval", polls)
	}
}
