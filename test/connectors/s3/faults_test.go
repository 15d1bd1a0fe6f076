// SPDX-License-Identifier: Apache-2.0

package s3

import (
	"fmt"
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// awaitListings waits until the source has applied a listing that began after the call.
func (m *mock) awaitListings(t testing.TB) {
	before := m.listings.Load()
	nodes.Eventually(t, "the prefix is listed", func() bool { return m.listings.Load() >= before+3 })
}

func TestFollow(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	m.put("in/m", rows(1, 2))
	p.Do(program(config(m.URL), reader("mock", "FOLLOW"), toFile, "START"))
	awaitOutput(t, p, rows(1, 2))
	m.put("in/a", rows(3, 3)) // sorts before what has been read
	awaitOutput(t, p, rows(1, 3))
	m.put("in/m", rows(4, 6))
	awaitOutput(t, p, rows(1, 6))
	m.put("in/a", "")
	nodes.Eventually(t, "the deleted object is forgotten", func() bool { return !strings.Contains(p.Ingestor("reader").Text, "in/a") })
	p.Do("STOP")
	m.put("in/b", rows(7, 7))
	p.Do("START")
	m.awaitListings(t)
	awaitOutput(t, p, rows(1, 7))
}

func TestReplayReportsDeletedObject(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	m.put("in/a", rows(1, 2))
	m.put("in/b", rows(3, 3))
	p.Do(program(config(m.URL), "CREATE TABLE t (n BIGINT) FROM S3 s BUCKET 'mock' PREFIX 'in/' FOLLOW DECODE JSON",
		"CREATE EMITTER writer FROM t TO FILE 'out' ENCODE JSON", "START"))
	awaitOutput(t, p, rows(1, 3))
	p.Do("CREATE VIEW whole AS SELECT * FROM t")
	p.AwaitDescribed("VIEW whole", "emitted: 3")
	p.AwaitDescribed("VIEW whole", "history: replayed")

	m.put("in/a", "")
	nodes.Eventually(t, "the object is forgotten", func() bool { return !strings.Contains(p.Ingestor("t").Text, "in/a") })
	p.Do("CREATE VIEW partial AS SELECT * FROM t")
	p.AwaitDescribed("VIEW partial", "history: incomplete: in/a was removed")
}

// Beyond 10,000 objects, the oldest positions are replaced by a floor.
func TestManyObjects(t *testing.T) {
	t.Parallel()
	objects := 10_200
	if soak.On() {
		objects = 120_000 // needs several listings
	}
	m, p := newMock(t), startNode(t)
	key := func(n int) string { return fmt.Sprintf("in/%06d", n) }
	for n := objects; n >= 1; n-- { // the oldest are read last
		m.put(key(n), rows(n, n))
	}
	p.Do(program(config(m.URL), reader("mock", "FOLLOW MODE ACK PARALLEL MAX 10000 ACK TIMEOUT 10m"), toFile, "START"))
	for size := 0; size < len(rows(1, objects)); size = len(p.Node.Read(t, "out")) {
		nodes.Eventually(t, "more rows arrive", func() bool { return len(p.Node.Read(t, "out")) > size })
	}
	var described struct {
		Count int `json:"file_count"`
	}
	nodes.Eventually(t, "10,000 positions are left", func() bool {
		m.awaitListings(t)
		p.Describe("INGESTOR reader", &described)
		return described.Count == 10_000
	})
	awaitRow := func(n int) {
		nodes.Eventually(t, "the new object is read", func() bool { return strings.Contains(p.Node.Read(t, "out"), rows(n, n)) })
	}
	// A multipart upload is dated by its start, which may be below the floor.
	m.putOld("in/late1", rows(objects+1, objects+1))
	awaitRow(objects + 1)
	p.Do("STOP")
	m.put(key(0), rows(objects+2, objects+2))
	m.putOld("in/late2", rows(objects+3, objects+3))
	p.Do("START")
	awaitRow(objects + 2)
	awaitRow(objects + 3)
	p.Do("STOP")
	m.putOld("in/late3", rows(0, 0))
	m.putOld("in/late4", rows(0, 0))
	p.Do("START")
	p.AwaitDescribed("INGESTOR reader", "at least 2 objects were skipped")
	wantAll(t, p.Node.Read(t, "out"), objects+3, 0)
}

// cutOff aborts a response after a number of bytes.
type cutOff struct {
	http.ResponseWriter
	left int
}

func (c *cutOff) Write(p []byte) (int, error) {
	n, err := c.ResponseWriter.Write(p[:min(len(p), c.left)])
	if c.left -= n; c.left == 0 {
		c.ResponseWriter.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	}
	return n, err
}

func TestUnreliableServer(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	m.put("in/1", rows(1, 20_000))
	m.put("in/2", nodes.Gzip(rows(20_001, 60_000)))
	var requests atomic.Int64
	m.handle(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
	})
	p.Do(program(config(m.URL), reader("mock", "MODE ACK PARALLEL MAX 10000 ACK TIMEOUT 10m"), toFile, "START"))
	nodes.Contains(t, p.AwaitDescribed("INGESTOR reader", "503 SlowDown"), m.Listener.Addr().String())
	m.handle(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1)%4 == 0 {
			w.WriteHeader(http.StatusInternalServerError)
		} else {
			m.serve(&cutOff{w, 50_001}, r)
		}
	})
	p.Finish("reader")
	awaitOutput(t, p, rows(1, 60_000))
	nodes.Eventually(t, "the error is cleared", func() bool { return p.Ingestor("reader").Transient == "" })
}

func TestBadObjects(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a node")
	}
	m, dir := newMock(t), t.TempDir()
	m.put("in/1", rows(1, 1)+"{\"n\":\"x\"}\n{\"n\":"+strings.Repeat(" ", 100)+"0}\n\n"+rows(2, 2))
	m.put("in/2", "PK\x03\x04 and more")
	m.put("in/3", nodes.Gzip(rows(3, 3))+nodes.Gzip(rows(0, 0))[:12])
	m.put("in/4", rows(0, 0))
	m.put("in/5", rows(4, 4))
	m.handle(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/mock/in/4" {
			m.put("in/4", rows(-1, -1))
		}
		m.serve(w, r)
	})
	done := run(t, dir, program(config(m.URL)+", 'max_line_bytes' = 100", reader("mock", ""), toFile))
	if got := string(nodes.ReadFile(t, dir+"/out")); done.Code != 1 || got != rows(1, 4) {
		t.Fatalf("%+v\n%s", done, got)
	}
	nodes.Contains(t, done.Stderr, "in/1", "max_line_bytes (100)", "in/2", "zip archive", "in/3", "gzip", "in/4", "deleted or replaced")
}

func TestSinkRetriesUnderTheSameKey(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	var puts atomic.Int64
	m.handle(func(w http.ResponseWriter, r *http.Request) {
		if m.serve(w, r); puts.Add(1) <= 2 {
			panic(http.ErrAbortHandler) // the object is stored, and the response is lost
		}
	})
	nodes.WriteFile(t, p.Node.Root+"/in", []byte(rows(1, 100)))
	p.Do(program(config(m.URL), fromFile, writer("mock", "1h"), "START"))
	nodes.Eventually(t, "the rows are staged", func() bool { return p.Ingestor("reader").Unresolved == 100 })
	if puts.Load() != 0 {
		t.Fatal("an object was written before the commit")
	}
	p.Do("ALTER EMITTER writer SET COMMIT EACH 10ms")
	nodes.Eventually(t, "the rows are acknowledged", func() bool { return p.Ingestor("reader").Position.Line == 100 })
	if got := strings.Join(m.written(), ""); got != rows(1, 100) || puts.Load() < 3 {
		t.Fatalf("after %d requests:\n%s", puts.Load(), got)
	}
	nodes.Contains(t, p.Do("SHOW CREATE EMITTER writer").Text, "COMMIT EACH 10ms MAX SIZE 64MiB")
}

// The owner freezes with staged rows. Its successor writes them, and the owner must not when it wakes.
func TestFormerOwnerWritesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	m, c := newMock(t), nodes.StartCluster(t, 3, nodes.Options{})
	m.put("in/1", rows(1, 100))
	var firstKey atomic.Pointer[string] // the owner's retries reuse it
	m.handle(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			firstKey.CompareAndSwap(nil, &r.URL.Path)
			w.WriteHeader(http.StatusServiceUnavailable)
		} else {
			m.serve(w, r)
		}
	})
	c.Leader().Dial().Do(program(config(m.URL), reader("mock", "FOLLOW"),
		strings.Replace(writer("mock", "10ms"), retry, " RETRY POLICY BACKOFF 500ms MAX 500ms ", 1), "START"))
	nodes.Eventually(t, "a commit fails", func() bool { return firstKey.Load() != nil })
	var owner *nodes.Node
	var frozen []int
	for _, n := range c.Nodes {
		if pids := n.Drivers(); len(pids) > 0 {
			owner, frozen = n, append(append(frozen, pids...), n.PID())
		}
	}
	nodes.SignalAll(frozen, syscall.SIGSTOP)
	defer nodes.SignalAll(frozen, syscall.SIGCONT)
	nodes.Eventually(t, "another node opens the connector", func() bool {
		others := c.Others(owner)
		return len(others[0].Drivers())+len(others[1].Drivers()) > 0
	})
	m.handle(m.serve)
	nodes.Eventually(t, "the successor commits", func() bool { return len(m.written()) > 0 })
	m.handle(func(w http.ResponseWriter, r *http.Request) {
		if m.serve(w, r); r.URL.Path == *firstKey.Load() {
			t.Error("the former owner has written its object")
		}
	})
	nodes.SignalAll(frozen, syscall.SIGCONT)
	nodes.Eventually(t, "the former owner gives up", func() bool {
		return strings.Contains(owner.Log(), "the domain ends on this node")
	})
	m.put("in/2", rows(101, 101))
	nodes.Eventually(t, "the next object is copied", func() bool {
		return strings.Contains(strings.Join(m.written(), ""), rows(101, 101))
	})
	wantAll(t, strings.Join(m.written(), ""), 101, math.MaxInt32)
}

// A window waits for the objects that are still unread, but not for those that were read before a restart.
func TestWatermark(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	at := func(hours ...int) (text string) {
		for _, hour := range hours {
			text += fmt.Sprintf(`{"at":"2020-01-01T%02d:00:00Z"}`+"\n", hour)
		}
		return text
	}
	m.put("in/1", at(0, 1))
	m.put("in/2", at(0, 1))
	p.Do(program(config(m.URL), "CREATE SCHEMA event (at DATETIME)", "CREATE RELAY events SCHEMA event UNBRANCHED",
		"CREATE INGESTOR reader FROM S3 s BUCKET mock FOLLOW DECODE JSON TIMESTAMP AT at TO events",
		"CREATE WINDOW PROCESSOR hourly FROM events WIDTH 1h DURATION STEP 1h DURATION ALIGNED ALLOWED LATENESS 0s "+
			"IDLE TIMEOUT 10ms "+
			"TO items SET n = COUNT(at)", toFile, "START"))
	awaitOutput(t, p, rows(2, 2))
	p.Do("ALTER INGESTOR reader SET FROM S3 s BUCKET mock PREFIX 'in/' FOLLOW")
	m.put("in/3", at(1, 2))
	awaitOutput(t, p, rows(2, 3))
	p.AwaitDescribed("WINDOW PROCESSOR hourly", "counting: exact")
}

// Staged rows are not redelivered, although the commit comes after the source's ACK TIMEOUT.
func TestCommitAfterAckTimeout(t *testing.T) {
	t.Parallel()
	soak.Only(t, "waits for a timeout")
	m, p := newMock(t), startNode(t)
	m.put("in/1", rows(1, 100))
	p.Do(program(config(m.URL), reader("mock", "FOLLOW ACK TIMEOUT 2s"), writer("mock", "8s"), "START"))
	nodes.Eventually(t, "the commit", func() bool { return len(m.written()) > 0 })
	p.Do("STOP")
	wantAll(t, strings.Join(m.written(), ""), 100, 0)
}

func TestOverwrittenObjectIsAGap(t *testing.T) {
	t.Parallel()
	m, dir := newMock(t), t.TempDir()
	text := program(config(m.URL), reader("mock", ""), toFile)
	m.put("in/changed", rows(1, 2))
	m.put("in/expired", rows(3, 4))
	run(t, dir, text, "--data", "data")
	m.put("in/changed", rows(5, 6))
	m.put("in/expired", "")
	done := run(t, dir, text, "--data", "data")
	nodes.Contains(t, done.Stderr, "in/changed was overwritten")
	if strings.Contains(done.Stderr, "in/expired") {
		t.Errorf("an object that was read and deleted is reported: %s", done.Stderr)
	}
}

func TestObjectThatReturnsIsNotReadAgain(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	m.put("in/a", rows(1, 2))
	p.Do(program(config(m.URL), reader("mock", "FOLLOW"), toFile, "CREATE RELAY sums SCHEMA item UNBRANCHED",
		"CREATE WINDOW PROCESSOR total FROM items WIDTH 9 MESSAGES STEP 9 MESSAGES TO sums SET n = SUM(input.n)", "START"))
	awaitOutput(t, p, rows(1, 2))
	for i, restart := range []bool{false, true} {
		m.put("in/a", "")
		nodes.Eventually(t, "the object is forgotten", func() bool { return !strings.Contains(p.Ingestor("reader").Text, "in/a") })
		if restart {
			p.Restart()
		}
		m.put("in/a", rows(1, 2))
		m.put(fmt.Sprint("in/b", i), rows(3+i, 3+i))
		awaitOutput(t, p, rows(1, 3+i))
	}
	p.AwaitMatch("WINDOW PROCESSOR total", `"rows":4,.*"counting":"exact"`)

	// It has a position again, which reveals that it is overwritten.
	m.put("in/a", rows(5, 5))
	awaitOutput(t, p, rows(1, 5))
	p.AwaitDescribed("INGESTOR reader", "in/a was overwritten")
}

func TestNewObjectWithTheKeyOfARemovedOneIsRead(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	p.Do(program(config(m.URL), reader("mock", "FOLLOW"), toFile, "START"))
	// Some services list no ETags.
	for i, etag := range []string{`"1"`, `"2"`, "", ""} {
		m.mu.Lock()
		m.objects["in/a"], m.sorted = mockObject{rows(i+1, i+1), etag, time.Unix(1e9, 0).UTC()}, nil
		m.mu.Unlock()
		awaitOutput(t, p, rows(1, i+1))
		m.put("in/a", "")
		nodes.Eventually(t, "the object is forgotten", func() bool { return !strings.Contains(p.Ingestor("reader").Text, "in/a") })
	}
}

func TestObjectThatIsUploadedAgainIsRead(t *testing.T) {
	t.Parallel()
	m, p := newMock(t), startNode(t)
	p.Do(program(config(m.URL), reader("mock", "FOLLOW"), toFile, "START"))
	for i := range 3 {
		m.mu.Lock()
		m.objects["in/a"], m.sorted = mockObject{rows(1, 1), `"1"`, time.Now().UTC().Truncate(time.Second)}, nil
		m.mu.Unlock()
		awaitOutput(t, p, strings.Repeat(rows(1, 1), i+1))
		m.put("in/a", "")
		nodes.Eventually(t, "the object is forgotten", func() bool {
			return !strings.Contains(p.Ingestor("reader").Text, "in/a")
		})
		if i == 1 {
			p.Restart()
		}
	}
}
