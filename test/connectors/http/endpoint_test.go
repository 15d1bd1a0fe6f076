// SPDX-License-Identifier: Apache-2.0

package http_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// onOneNode runs each function as a subtest with a pipeline of its own.
func onOneNode(t *testing.T, tests map[string]func(*testing.T, *httpDomain)) {
	t.Parallel()
	n := startNode(t)
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			p := newHTTPDomain(t, n, name)
			test(t, p)
			_, _ = p.Try("STOP") // it must not call its server once another test may have that port
		})
	}
}

func TestEndpoint(t *testing.T) {
	onOneNode(t, map[string]func(*testing.T, *httpDomain){
		"routing": testRouting, "bodies": testBodies, "broken": testBrokenBodies, "badrows": testBadRows,
		"token": testToken, "csv": testCSV, "text": testText, "headers": testHeaders, "waits": testResponseWaitsForSink,
		"several": testSeveralIngestors, "reject": testReject, "buffer": testBuffer, "alter": testAlterUnderLoad,
		"binary": testBinaryFormats, "backlog": testBackpressure, "downstream": testRejectedBySink, "stop": testStopUnderLoad,
	})
}

func testRouting(t *testing.T, p *httpDomain) {
	p.post(item(1)).want(t, 503, "stopped")
	p.startToFile()
	p.post(item(1)).want(t, 503, "no ingestor")
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e " + acked + " ON QUIESCE REJECT RETRY AFTER 1500ms DECODE JSON TO items")
	p.post(item(1), "Host: ROUTING.Example:8080").want(t, 200)
	p.postTo("/in?source=test", item(2)).want(t, 200)
	p.post(item(0), "Host: other.example").want(t, 404, `"other.example"`, `"/in"`)
	for _, path := range []string{"/", "/in/", "/IN", "/in/more"} {
		p.postTo(path, item(0)).want(t, 404)
	}
	if r := send(sender, "PUT", "http://"+p.node.HTTP+"/in", item(0), "Host: "+p.host()).want(t, 405); r.header.Get("Allow") != "POST" {
		t.Errorf("the headers of a 405 are %v", r.header)
	}
	p.Do("STOP")
	if r := p.post(item(0)).want(t, 503); r.header.Get("Retry-After") != "2" {
		t.Errorf("the headers of a 503 are %v", r.header)
	}
	p.Do("START")
	p.post(item(3)).want(t, 200)
	p.wantOutput(items(1, 3)...)
	series := `nervix_endpoint_requests_total{domain="routing",name="e",node="n1",status="200"} 3`
	if !strings.Contains(p.node.Get("/metrics"), series) {
		t.Errorf("the metrics lack %s", series)
	}
	p.Do("DROP INGESTOR reader", "DROP ENDPOINT e")
	p.post(item(0)).want(t, 404)
}

func testBodies(t *testing.T, p *httpDomain) {
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e " + acked + " DECODE JSON TO items")
	p.startToFile()
	for _, c := range []struct {
		body    string
		headers []string
	}{
		{"{\n  \"id\": 1,\n  \"name\": \"n1\"\n}\n", []string{"Content-Type: application/json"}},
		{"\ufeff[" + item(2) + "," + item(3) + "]", nil},
		{item(4) + "\r\n\r\n" + item(5), []string{"Content-Type: Application/X-NDJSON; charset=utf-8"}},
		{item(6) + item(7), []string{ndjson}}, // curl --data removes the newlines
		{"", []string{ndjson}},
		{"\n\n", []string{ndjson}},
		{nodes.Gzip(lines(items(8, 9))) + nodes.Gzip(lines(items(10, 10))), []string{ndjson, "Content-Encoding: GZIP"}},
		{nodes.Gzip(lines(items(11, 12))), []string{ndjson}},
		{lines(items(13, 1500)) + "\n", []string{ndjson}}, // more rows than MAX
	} {
		p.post(c.body, c.headers...).want(t, 200)
	}
	p.wantOutput(items(1, 1500)...)
}

// raw writes text to a new connection, closes its sending side, and returns the status.
func raw(t *testing.T, p *httpDomain, text string) int {
	t.Helper()
	conn, err := net.Dial("tcp", p.node.HTTP)
	nodes.NoError(t, err)
	defer conn.Close()
	if _, err := io.WriteString(conn, "POST /in HTTP/1.1\r\nHost: "+p.host()+"\r\n"+ndjson+"\r\n"+text); err != nil {
		t.Fatal("the server did not read the request:", err)
	}
	_ = conn.(*net.TCPConn).CloseWrite()
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	nodes.NoError(t, err)
	return response.StatusCode
}

func testBrokenBodies(t *testing.T, p *httpDomain) {
	const limit = 16 << 20
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e " + noAck + " DECODE JSON TO items")
	p.startToFile()
	rows := lines(items(100, 999))
	packed := nodes.Gzip(rows)
	p.post(packed[:len(packed)-4], ndjson, "Content-Encoding: gzip").want(t, 400)
	p.post(packed[:len(packed)-4], ndjson).want(t, 400)
	p.post(rows, ndjson, "Content-Encoding: gzip").want(t, 400, "gzip")
	p.post(rows, ndjson, "Content-Encoding: br").want(t, 415, "gzip")
	largest := item(1) + strings.Repeat(" ", limit-len(item(1)))
	tooLarge := nodes.Gzip(largest + " ")
	p.post(tooLarge, "Content-Encoding: gzip").want(t, 413)
	p.post(tooLarge).want(t, 413)
	for name, c := range map[string]struct {
		text   string
		status int
	}{
		"short":         {fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(rows)+1, rows), 400},
		"no last chunk": {fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n", len(rows), rows), 400},
		"long":          {fmt.Sprintf("Content-Length: %d\r\n\r\n%s ", limit+1, largest), 413},
		"long chunks":   {fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s \r\n0\r\n\r\n", limit+1, largest), 413},
	} {
		if status := raw(t, p, c.text); status != c.status {
			t.Errorf("%s: status %d, want %d", name, status, c.status)
		}
	}
	p.post(largest).want(t, 202)
	if status := raw(t, p, fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(item(2)), item(2))); status != 202 {
		t.Errorf("a sender that closes its side gets status %d", status)
	}
	p.awaitOutput(item(1), item(2))
}

func testBadRows(t *testing.T, p *httpDomain) {
	for name, c := range map[string][2]string{"log": {acked, "LOG"}, "warn": {acked, "WARN"}, "noack": {noAck, "LOG"}} {
		p.Do(fmt.Sprintf("CREATE ENDPOINT e_%s ON v PATH '/%[1]s' TYPE HTTP", name),
			fmt.Sprintf("CREATE INGESTOR i_%s FROM ENDPOINT e_%[1]s %s DECODE JSON TO items ON MESSAGE ERROR %s", name, c[0], c[1]))
	}
	p.startToFile()
	const bad = `{"id":"private"}`
	r := p.postTo("/log", lines(slices.Concat(items(1, 2), []string{bad}, items(3, 300), []string{"{"})), ndjson)
	if r.want(t, 400, "2 of 302", `is on line 3: field "id"`); strings.Contains(r.text, "private") {
		t.Errorf("the response quotes the row: %s", r.text)
	}
	p.postTo("/log", bad).want(t, 400)
	p.postTo("/log", "").want(t, 400)
	p.postTo("/log", "["+bad+","+item(301)+"]").want(t, 400, "valid ones were processed")
	p.wantOutput(items(1, 301)...)
	p.postTo("/warn", lines([]string{bad, item(302)}), ndjson).want(t, 200)
	p.wantOutput(items(1, 302)...)
	p.postTo("/noack", lines([]string{bad, item(303)}), ndjson).want(t, 202)
	p.awaitOutput(items(1, 303)...)
}

func testToken(t *testing.T, p *httpDomain) {
	p.Do("CREATE ENDPOINT hook ON v PATH '/hook' TYPE HTTP WITH TOKEN '{{ secret.hook }}'",
		"CREATE INGESTOR reader FROM ENDPOINT hook "+acked+
			" DECODE JSON TO items INHERIT id SET name = coalesce(read_header('authorization'), 'hidden')")
	p.startToFile()
	post := func(id int, headers ...string) reply { return p.postTo("/hook", item(id), headers...) }
	secret := filepath.Join(p.node.Data, "secrets", "hook")
	post(0, "Authorization: Bearer ").want(t, 503)
	nodes.WriteFile(t, secret, []byte("\n"))
	post(0, "Authorization: Bearer ").want(t, 503)
	nodes.WriteFile(t, secret, []byte("first-s3cret\n"))
	if r := post(0).want(t, 401); r.header.Get("WWW-Authenticate") != "Bearer" {
		t.Errorf("the headers of a 401 are %v", r.header)
	}
	for _, wrong := range []string{"Bearer", "Bearer first", "Bearer first-s3cret2", "Basic first-s3cret", "first-s3cret", "Bearer {{ secret.hook }}"} {
		post(0, "Authorization: "+wrong).want(t, 401)
	}
	post(1, "Authorization: bearer first-s3cret").want(t, 200)
	nodes.NoError(t, os.WriteFile(secret, []byte("second-s3cret"), 0o600))
	post(0, "Authorization: Bearer first-s3cret").want(t, 401)
	post(2, "Authorization: Bearer second-s3cret").want(t, 200)
	p.wantOutput(`{"id":1,"name":"hidden"}`, `{"id":2,"name":"hidden"}`)
	if log := p.node.Log(); strings.Contains(log, "s3cret") || !strings.Contains(log, "secret hook does not exist") {
		t.Errorf("the log has the token, or does not name the missing secret")
	}
}

// Each request has its own header, even when concurrent requests share a batch (telegraf#14099).
func testCSV(t *testing.T, p *httpDomain) {
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e " + acked + " DECODE CSV TO items ON MESSAGE ERROR LOG")
	p.startToFile()
	p.post("id,name\n1,n1\n2,n2\n").want(t, 200)
	p.post("name;id\r\n\"n3\";3\r\n").want(t, 200)
	p.post("id,name\n").want(t, 200)
	p.post("id,name").want(t, 200)
	p.post("id,name8,n89,n9").want(t, 400, "--data-binary") // as curl -d sends a file
	p.post("\xff\xfe"+strings.Join(strings.Split("name\tid\nn4\t4\n", ""), "\x00")+"\x00").want(t, 200)
	p.post("name\nn0\n").want(t, 400, "id")
	p.wantOutput(items(1, 4)...)
	var senders sync.WaitGroup
	for first := 5; first < 205; first += 25 {
		senders.Go(func() {
			for id := first; id < first+25; id++ {
				body := []string{"id,extra%d,name\n%[1]d,x,n%[1]d", "name,id,extra%d\nn%[1]d,%[1]d,x"}[id%2]
				if r := p.post(fmt.Sprintf(body, id)); r.status != 200 {
					t.Errorf("row %d: %+v", id, r)
				}
			}
		})
	}
	senders.Wait()
	if got := p.output(); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(items(1, 204)))) {
		t.Errorf("the output is %v", got)
	}
}

func testText(t *testing.T, p *httpDomain) {
	p.Do("CREATE SCHEMA line (text STRING)", "CREATE INGESTOR reader FROM ENDPOINT e "+acked+
		" DECODE TEXT SCHEMA line TO items SET id = metadata.line, name = input.text")
	p.startToFile()
	p.post("n1\nn2\r\nn3\n\nn5\nn6\nn7").want(t, 200)
	p.post("n1").want(t, 200)
	p.post("--b\r\n\r\nn0\r\n--b--\r\n", "Content-Type: Multipart/Form-Data; boundary=b").want(t, 415, "--data-binary")
	p.wantOutput(slices.Concat(items(1, 3), items(5, 7), items(1, 1))...)
}

func testBinaryFormats(t *testing.T, p *httpDomain) {
	dir := t.TempDir()
	nodes.WriteFile(t, dir+"/item.proto", []byte(`syntax = "proto3"; message Item { int64 id = 1; string name = 2; }`))
	p.Do("CREATE RESOURCE protos")
	p.MustUpload(p.domain, "protos", dir)
	p.Do("CREATE CODEC pb FROM PROTOBUF USING RESOURCE protos VERSION 1 CONFIG {} MESSAGE 'Item' TO SCHEMA item",
		"CREATE WIRE AVRO SCHEMA w MODE LOOSE (id LONG, name STRING OPTIONAL)", "CREATE CODEC av FROM WIRE AVRO SCHEMA w TO SCHEMA item",
		"CREATE ENDPOINT other ON v PATH '/avro' TYPE HTTP",
		"CREATE INGESTOR messages FROM ENDPOINT e DECODE USING pb TO items ON MESSAGE ERROR LOG",
		"CREATE INGESTOR datums FROM ENDPOINT other DECODE USING av TO items ON MESSAGE ERROR LOG")
	p.startToFile()
	p.post("\x08\x0a\x12\x03n10").want(t, 200) // the id is a newline
	p.post("").want(t, 200)
	p.post("\x08").want(t, 400)
	const schema = `{"type":"record","name":"r","fields":[{"name":"name","type":"string"},{"name":"id","type":"int"}]}`
	const marker = "0123456789abcdef"
	container := string(binary.AppendVarint([]byte("Obj\x01\x02\x16avro.schema"), int64(len(schema)))) + schema + "\x00" + marker +
		"\x04\x10" + "\x04n1\x02" + "\x04n2\x04" + marker
	p.postTo("/avro", container[:len(container)-20]).want(t, 400)
	p.postTo("/avro", container).want(t, 200)
	p.postTo("/avro", "\x06\x02\x04n3").want(t, 200) // the codec's own schema applies again
	p.wantOutput(item(10), `{"id":0,"name":""}`, item(1), item(2), item(3))
}

func testHeaders(t *testing.T, p *httpDomain) {
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e MODE ACK PARALLEL MAX 10000 DECODE JSON TO items INHERIT id " +
		"SET name = concat(coalesce(read_header('x-prefix'), read_header('host')), join(read_headers('via'), '+'), input.name)")
	p.startToFile()
	p.post(`{"id":1,"name":"/"}`, "Via: b", "Via: a").want(t, 200)
	want := []string{`{"id":1,"name":"headers.exampleb+a/"}`}
	var body []string
	for id := 2; id <= 2000; id++ {
		body, want = append(body, fmt.Sprintf(`{"id":%d,"name":"%[1]d"}`, id)), append(want, item(id))
	}
	// Repeated for each row, these headers exceed the size of a frame.
	p.post(lines(body), ndjson, "X-PREFIX: n", "X-Prefix: second", "X-Large: "+strings.Repeat("x", 40_000)).want(t, 200)
	p.wantOutput(want...)
}

// A stalled sink delays the response, but not the other emitters.
func testResponseWaitsForSink(t *testing.T, p *httpDomain) {
	slow, release := stalledServer(t)
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e " + acked + " DECODE JSON TO items")
	p.emitTo(slow)
	fast := newServer(t, nil)
	p.connect("fast", fast.URL, "")
	p.Do("CREATE EMITTER quick FROM items TO HTTP fast METHOD 'POST' PATH '/' ENCODE JSON")
	p.startToFile()
	response := p.postLater(lines(items(1, 3)), ndjson)
	slow.await(t, 1)
	fast.wantBodies(t, items(1, 3)...)
	p.awaitOutput(items(1, 3)...)
	select {
	case r := <-response:
		t.Fatalf("the response came before the sink had the rows: %+v", r)
	default:
	}
	release()
	(<-response).want(t, 200)
	slow.wantBodies(t, items(1, 3)...)
}

// A request that cannot start within ACK TIMEOUT is refused and leaves no rows. One whose sender
// disconnects does not block those after it.
func testBackpressure(t *testing.T, p *httpDomain) {
	s, release := stalledServer(t)
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e MODE ACK PARALLEL MAX 1 ACK TIMEOUT 300ms " + retry + " DECODE JSON TO items")
	p.emitTo(s)
	p.Do("START")
	// On an overloaded machine any request may meet so short a timeout, so each is repeated.
	ctx, disconnect := context.WithCancel(t.Context())
	url := "http://" + p.node.HTTP + "/in"
	var first sync.WaitGroup
	first.Go(func() {
		for ctx.Err() == nil {
			request, _ := http.NewRequestWithContext(ctx, "POST", url, strings.NewReader(lines(items(1, 50))))
			request.Host = p.host()
			request.Header.Set("Content-Type", "application/x-ndjson")
			if response, err := sender.Do(request); err == nil {
				_ = response.Body.Close()
			}
		}
	})
	s.await(t, 1)
	refused := 100
	nodes.Eventually(t, "a request is refused", func() bool {
		refused++
		r := send(impatient, "POST", url, item(refused), "Host: "+p.host())
		return r.status == 503 && strings.Contains(r.text, "backpressure")
	})
	disconnect()
	first.Wait()
	release()
	nodes.Eventually(t, "requests are accepted", func() bool { return p.post(item(99)).status == 200 })
	if slices.Contains(s.bodies(), item(refused)) {
		t.Error("the refused row was delivered")
	}
}

func testRejectedBySink(t *testing.T, p *httpDomain) {
	s := newServer(t, func(n int, w http.ResponseWriter, _ *http.Request) { w.WriteHeader([]int{200, 422, 200}[n]) })
	p.readEndpoint()
	p.connect("out", s.URL, "")
	p.Do("CREATE EMITTER sender FROM items TO HTTP out ENCODE JSON ON MESSAGE ERROR LOG", "START")
	if r := p.post(lines(items(1, 3)), ndjson).want(t, 400, "1 of 3", "line 2"); strings.Contains(r.text, "127.0.0.1") {
		t.Errorf("the response names the sink's host: %s", r.text)
	}
}

// STOP delivers every row that got a 202.
func testStopUnderLoad(t *testing.T, p *httpDomain) {
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e " + noAck + " DECODE JSON TO items")
	p.startToFile()
	accepted := make(chan int)
	go func() {
		last := 0
		for p.post(lines(items(last+1, last+100)), ndjson).status == 202 {
			last += 100
		}
		accepted <- last
	}()
	nodes.Eventually(t, "rows flow", func() bool { return len(p.output()) > 300 })
	p.Do("STOP")
	if want, got := items(1, <-accepted), p.output(); len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
		t.Errorf("%d rows were accepted, and %d were written", len(want), len(got))
	}
}

func testSeveralIngestors(t *testing.T, p *httpDomain) {
	p.Do("CREATE INGESTOR a FROM ENDPOINT e "+noAck+" ON QUIESCE REJECT RETRY AFTER 3s DECODE JSON TO items",
		"CREATE INGESTOR b FROM ENDPOINT e "+noAck+" ON QUIESCE BUFFER MAX SIZE 1KiB DECODE JSON TO items")
	if r := p.post(item(0)).want(t, 503); r.header.Get("Retry-After") != "" {
		t.Errorf("Retry-After is set although one ingestor declares none")
	}
	p.startToFile()
	p.post(item(1)).want(t, 202)
	p.awaitOutput(item(1), item(1))
	p.Do("CREATE INGESTOR c FROM ENDPOINT e " + acked + " DECODE JSON TO items ON MESSAGE ERROR LOG")
	p.post(item(2)).want(t, 200)
	p.post("{").want(t, 400)
	p.awaitOutput(item(1), item(1), item(2), item(2), item(2))
}

// pause begins an ALTER of the ingestor reader that lasts until resume is called, because row 1 is
// stuck in a sink. The change reopens the source, and the new definition negates ids.
func pause(t *testing.T, p *httpDomain, s *server, release func()) (resume func()) {
	t.Helper()
	s.await(t, 1)
	wait := p.begin("ALTER INGESTOR reader SET GENERAL ERROR IGNORE, REPLACE ROUTE TO items INHERIT name SET id = -input.id")
	p.AwaitDescribed("INGESTOR reader", "quiesced")
	return func() {
		release()
		wait()
	}
}

func negated(id int) string { return strings.Replace(item(id), ":", ":-", 1) }

func testReject(t *testing.T, p *httpDomain) {
	s, release := stalledServer(t)
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e " + acked + " ON QUIESCE REJECT RETRY AFTER 7s DECODE JSON TO items")
	p.emitTo(s)
	p.Do("START")
	first := p.postLater(item(1))
	resume := pause(t, p, s, release)
	// The source learns of the pause asynchronously. A request without rows gets 200 until then.
	nodes.Eventually(t, "requests are rejected", func() bool {
		r := send(impatient, "POST", "http://"+p.node.HTTP+"/in", "", ndjson, "Host: "+p.host())
		return r.status == 503 && r.header.Get("Retry-After") == "7"
	})
	p.post(item(2)).want(t, 503, "paused")
	resume()
	(<-first).want(t, 200)
	p.postAfterChange(item(3)).want(t, 200)
	s.wantBodies(t, item(1), negated(3))
}

func testBuffer(t *testing.T, p *httpDomain) {
	s, release := stalledServer(t)
	p.Do(fmt.Sprintf("CREATE INGESTOR reader FROM ENDPOINT e %s ON QUIESCE BUFFER MAX SIZE %dB DECODE JSON TO items", noAck, 2*len(item(2))))
	p.emitTo(s)
	p.Do("START")
	p.post(item(1)).want(t, 202)
	resume := pause(t, p, s, release)
	nodes.Eventually(t, "a request that exceeds the buffer is rejected", func() bool {
		return send(impatient, "POST", "http://"+p.node.HTTP+"/in", strings.Repeat("\n", 100), ndjson, "Host: "+p.host()).status == 503
	})
	p.post(item(2)).want(t, 202)
	p.post(item(3)).want(t, 202)
	if r := p.post(item(4)).want(t, 503, "full"); r.header.Get("Retry-After") != "" {
		t.Errorf("Retry-After is set under BUFFER")
	}
	p.awaitBacklog(t, 2, 2*len(item(2)))
	resume()
	s.wantBodies(t, item(1), negated(2), negated(3))
	p.awaitBacklog(t, 0, 0)
}

// awaitBacklog waits until the metrics show what the ingestor reader has buffered during a pause.
//
// req: M-004 half: the buffer of a pause
func (p *httpDomain) awaitBacklog(t *testing.T, records, bytes int) {
	t.Helper()
	series := fmt.Sprintf(`{domain="%s",kind="INGESTOR",name="reader",node="n1"}`, p.domain)
	nodes.Eventually(t, fmt.Sprintf("%d records are buffered", records), func() bool {
		page := p.node.Get("/metrics")
		return strings.Contains(page, fmt.Sprintf("nervix_quiesce_buffered_records%s %d\n", series, records)) &&
			strings.Contains(page, fmt.Sprintf("nervix_quiesce_buffered_bytes%s %d\n", series, bytes))
	})
}

// Under BUFFER, changes that reopen the source refuse no request, and lose or repeat no row.
func testAlterUnderLoad(t *testing.T, p *httpDomain) {
	source := func(mode string, size int) string {
		return fmt.Sprintf("FROM ENDPOINT e %s ON QUIESCE BUFFER MAX SIZE %dMiB", mode, size)
	}
	p.Do("CREATE INGESTOR reader " + source(acked, 64) + " DECODE JSON TO items")
	p.startToFile()
	stop, sent := make(chan struct{}), make(chan int)
	go func() {
		for last := 0; ; last += 250 {
			select {
			case <-stop:
				sent <- last
				return
			default:
			}
			if r := p.post(lines(items(last+1, last+250)), ndjson); r.status/100 != 2 {
				t.Errorf("rows after %d: %+v", last, r)
			}
		}
	}()
	for i := range 6 {
		before := len(p.output())
		nodes.Eventually(t, "rows flow", func() bool { return len(p.output()) > before })
		p.Do("ALTER INGESTOR reader SET " + source([]string{noAck, acked}[i%2], 65+i))
	}
	close(stop)
	p.awaitOutput(items(1, <-sent)...)
}

// Of concurrent commands that give one address to several domains, exactly one succeeds.
func TestAddressHasOneOwner(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	var pipelines []*httpDomain
	for i := range 4 {
		p := newHTTPDomain(t, n, fmt.Sprint("d", i))
		p.Do("CREATE VHOST shared 'shared.example'")
		pipelines = append(pipelines, p)
	}
	for round := range 10 {
		create := fmt.Sprintf("CREATE ENDPOINT e%d ON shared PATH '/%[1]d' TYPE HTTP", round)
		if round%2 == 1 {
			create = "BEGIN; " + create + "; COMMIT"
		}
		var created atomic.Int64
		var commands sync.WaitGroup
		for _, p := range pipelines {
			s := n.DialFor(t) // a rejected COMMIT leaves its transaction open
			s.Use(p.domain)
			commands.Go(func() {
				out, err := s.Try(create)
				if err == nil && out.Disposition == client.Completed {
					created.Add(1)
				} else if !strings.Contains(fmt.Sprint(out.Diagnostics), "already serves") {
					t.Errorf("%s: %+v, %v", create, out, err)
				}
			})
		}
		if commands.Wait(); created.Load() != 1 {
			t.Fatalf("%s succeeded in %d domains", create, created.Load())
		}
	}
}
