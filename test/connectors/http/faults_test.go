// SPDX-License-Identifier: Apache-2.0

package http_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

const (
	loadSenders    = 4
	rowsPerRequest = 5
)

// load posts new rows from several goroutines, and remembers those that got status 200. It never
// retries, so only the node can be responsible for their delivery.
type load struct {
	targets [loadSenders]atomic.Pointer[string] // the address of each sender; nil suspends it
	counts  [loadSenders]atomic.Int64           // its acknowledged requests
	stop    func()

	mu           sync.Mutex
	acknowledged []int
}

func startLoad(t *testing.T, host string) *load {
	l := &load{}
	var stopped atomic.Bool
	var last atomic.Int64
	var senders sync.WaitGroup
	for i := range loadSenders {
		senders.Go(func() {
			for !stopped.Load() {
				id, r := int(last.Add(rowsPerRequest)), reply{}
				if target := l.targets[i].Load(); target != nil {
					r = send(sender, "POST", "http://"+*target+"/in", lines(items(id-rowsPerRequest+1, id)), ndjson, "Host: "+host)
				}
				switch r.status {
				case 200:
					l.mu.Lock()
					for row := range rowsPerRequest {
						l.acknowledged = append(l.acknowledged, id-row)
					}
					l.mu.Unlock()
					l.counts[i].Add(1)
				case 0, 503:
					time.Sleep(10 * time.Millisecond) // as a sender's backoff
				default:
					t.Errorf("the response is %+v", r)
					return
				}
			}
		})
	}
	l.stop = func() {
		stopped.Store(true)
		senders.Wait()
	}
	t.Cleanup(l.stop)
	return l
}

// aim spreads the senders over nodes, or suspends them all, and then waits until each has had several
// requests acknowledged.
func (l *load) aim(t *testing.T, at ...*nodes.Node) {
	t.Helper()
	for i := range l.targets {
		if l.targets[i].Store(nil); len(at) > 0 {
			l.targets[i].Store(&at[i%len(at)].HTTP)
		}
	}
	for i := range min(len(at), 1) * loadSenders {
		before := l.counts[i].Load()
		nodes.Eventually(t, "requests are acknowledged", func() bool { return l.counts[i].Load() >= before+3 })
	}
}

// verify stops the load and checks that delivered has every acknowledged row, with at most maxRepeats
// duplicates in total.
func (l *load) verify(t *testing.T, delivered func() []string, maxRepeats int) {
	t.Helper()
	l.stop()
	rows, seen := delivered(), map[string]bool{}
	for _, row := range rows {
		seen[row] = true
	}
	for _, id := range l.acknowledged {
		if !seen[item(id)] {
			t.Fatalf("row %d was acknowledged but not delivered", id)
		}
	}
	if repeats := len(rows) - len(seen); repeats > maxRepeats {
		t.Errorf("%d rows were repeated, want at most %d", repeats, maxRepeats)
	}
	t.Logf("%d rows acknowledged, %d delivered, %d distinct", len(l.acknowledged), len(rows), len(seen))
}

// pythonServer appends each body to a file before it responds. It inherits its socket, so that a
// restart keeps the port.
const pythonServer = `
import http.server, os, socket, sys
out = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_POST(self):
        length = int(self.headers["Content-Length"])
        body = self.rfile.read(length)
        if len(body) == length:
            os.write(out, body + b"\n")
            self.send_response_only(204)
            self.end_headers()
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler, bind_and_activate=False)
server.socket = socket.socket(fileno=3)
server.serve_forever()
`

func TestKillsLoseNothing(t *testing.T) {
	python := servers.Python(t)
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	nodes.NoError(t, err)
	socket, err := listener.(*net.TCPListener).File()
	if _ = listener.Close(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	received := filepath.Join(t.TempDir(), "received")
	var server *exec.Cmd
	startServer := func() {
		server = exec.Command(python, "-c", pythonServer, received)
		server.ExtraFiles, server.SysProcAttr = []*os.File{socket}, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		nodes.NoError(t, server.Start())
	}
	killServer := func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	}
	startServer()
	t.Cleanup(killServer)

	n := startNode(t)
	p := newHTTPDomain(t, n, "kills")
	p.readEndpoint()
	p.connect("out", "http://"+listener.Addr().String(), "")
	p.Do("CREATE EMITTER sender FROM items TO HTTP out MODE ACK "+retry+" ENCODE JSON", "START")
	l := startLoad(t, p.host())
	l.aim(t, n)
	kills := soak.Count(3, 200)
	for range kills {
		killServer()
		startServer()
		l.aim(t, n)

		nodes.NoError(t, syscall.Kill(connectorPID(t, n), syscall.SIGKILL))
		l.aim(t, n)

		l.aim(t) // the port changes; the requests in flight continue
		n = n.Restart()
		l.aim(t, n)
	}
	l.verify(t, func() []string { return strings.Fields(string(nodes.ReadFile(t, received))) }, 2*kills*loadSenders*rowsPerRequest)
}

// connectorPID returns the process of the HTTP connector that n has started.
func connectorPID(t *testing.T, n *nodes.Node) int {
	t.Helper()
	s := n.DialFor(t)
	defer s.Close()
	status, err := s.Status(t.Context())
	for _, c := range status.Connectors {
		if c.Kind == "http" && c.PID > 0 {
			return int(c.PID)
		}
	}
	t.Fatalf("the HTTP connector is not running: %+v, %v", status, err)
	return 0
}

// owner waits until the domain can fail over, and returns the node that runs the ingestor reader.
func owner(t *testing.T, c *nodes.Cluster) *nodes.Node {
	t.Helper()
	c.AwaitReplicas()
	s := c.Nodes[0].DialFor(t)
	defer s.Close()
	return c.Owner(s, "reader")
}

func TestClusterForwardsAndFailsOver(t *testing.T) {
	if testing.Short() {
		t.Skip("injects process faults")
	}
	t.Parallel()
	s := newServer(t, nil)
	c := nodes.StartCluster(t, 3, nodes.Options{})
	p := newHTTPDomain(t, c.Nodes[0], "cluster")
	p.Do("CREATE INGESTOR reader FROM ENDPOINT e "+acked+" DECODE JSON TO items ON MESSAGE ERROR LOG",
		"CREATE ENDPOINT tagged ON v PATH '/tagged' TYPE HTTP WITH TOKEN 'plain'",
		"CREATE INGESTOR tagger FROM ENDPOINT tagged "+acked+" DECODE JSON TO items INHERIT id SET name = read_header('x-name')")
	p.emitTo(s)
	p.Do("START")
	// An overloaded machine may cause a failover at any time, so a 503 is always possible.
	post := func(n *nodes.Node, path, body string, headers ...string) (r reply) {
		nodes.Eventually(t, "a final response", func() bool {
			r = send(sender, "POST", "http://"+n.HTTP+path, body, append(headers, "Host: "+p.host())...)
			return r.status != 503
		})
		return r
	}
	for i, n := range c.Nodes {
		post(n, "/in", item(-1)+"\n{\n", ndjson).want(t, 400, "line 2")
		post(n, "/tagged", item(0)).want(t, 401)
		large := nodes.Gzip(fmt.Sprintf(`{"id":%d}`, -2-i) + strings.Repeat(" ", 15<<20))
		post(n, "/tagged", large, "Authorization: Bearer plain", "Content-Encoding: gzip", fmt.Sprint("X-Name: n", -2-i)).want(t, 200)
		if !slices.Contains(s.bodies(), item(-2-i)) {
			t.Fatalf("after a request to %s, the server has %q", n.Name, s.bodies())
		}
	}

	l := startLoad(t, p.host())
	for range soak.Count(1, 50) {
		l.aim(t, c.Nodes...)
		killed := owner(t, c)
		l.aim(t, c.Others(killed)...)
		killed.Kill()
		l.aim(t, c.Others(killed)...)
		c.Restart(killed)
		l.aim(t, c.Nodes...)

		frozen := owner(t, c)
		l.aim(t, c.Others(frozen)...)
		frozen.Signal(syscall.SIGSTOP)
		l.aim(t, c.Others(frozen)...)
		frozen.Signal(syscall.SIGCONT)
	}
	l.aim(t, c.Nodes...)
	l.verify(t, s.bodies, 1000)

	// Without a quorum there is no owner.
	last := c.Nodes[0]
	for _, n := range c.Others(last) {
		n.Kill()
	}
	nodes.Eventually(t, "requests are refused", func() bool {
		return send(sender, "POST", "http://"+last.HTTP+"/in", item(-9), "Host: "+p.host()).status == 503
	})
}

// A shutdown finishes the requests in flight and refuses new ones.
func TestShutdownFinishesRequests(t *testing.T) {
	t.Parallel()
	s, release := stalledServer(t)
	p := newHTTPDomain(t, startNode(t, "--drain-timeout", "5m"), "shutdown")
	p.readEndpoint()
	p.emitTo(s)
	p.Do("START")
	response := p.postLater(item(1))
	s.await(t, 1)
	p.node.Signal(syscall.SIGTERM)
	nodes.Eventually(t, "new requests are refused", func() bool {
		r := send(impatient, "POST", "http://"+p.node.HTTP+"/in", "", ndjson, "Host: "+p.host())
		return r.status == 503 && r.header.Get("Retry-After") == ""
	})
	release()
	(<-response).want(t, 200)
	if code := p.node.Exit(); code != 0 {
		t.Errorf("exit code %d", code)
	}
}
