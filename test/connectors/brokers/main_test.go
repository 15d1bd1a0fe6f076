// SPDX-License-Identifier: Apache-2.0

package brokers

import (
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestMain(m *testing.M) { servers.Main(m) }

// kind describes a broker. In its texts, $IN and $OUT are the names of two queues, streams or topics.
type kind struct {
	name          string
	server        func(testing.TB) *servers.Server
	plain, secure string // URL schemes
	config        string // of the client, after addr
	source, sink  string
	// The shell commands of the independent client, on the queue $Q. feed takes lines, and take prints
	// the messages that it has not printed before.
	create, feed, take string
}

var (
	natsKind = &kind{
		name: "nats", server: servers.NATS, plain: "nats", secure: "tls",
		source: "NATS b STREAM '$IN' CONSUMER 'g'", sink: "NATS b SUBJECT '$OUT'",
		create: "$CLIENT create $Q", feed: "$CLIENT feed $Q", take: "$CLIENT read $Q",
	}
	// create makes a session named after the topic, which the ingestor resumes.
	mqttKind = &kind{
		name: "mqtt", server: servers.Mosquitto, plain: "mqtt", secure: "mqtts", config: ", 'client_id' = '$IN'",
		source: "MQTT b TOPIC '$IN'", sink: "MQTT b TOPIC '$OUT'",
		create: "$SUB -c -i $Q -t $Q -E", feed: "$PUB -t $Q -l",
		take: "cd $DIR && touch all taken && head -n $(wc -l <all) all | tail -n +$(($(wc -l <taken) + 1)) >new && cat new >>taken && cat new",
	}
	redisKind = &kind{
		name: "redis", server: servers.Redis, plain: "redis", secure: "rediss",
		source: "REDIS STREAM b KEY '$IN' GROUP 'g'", sink: "REDIS STREAM b KEY '$OUT'",
		create: "$REDIS XGROUP CREATE $Q test 0 MKSTREAM", feed: `sed "s/.*/XADD $Q * payload '&'/" | $REDIS`,
		take: "$REDIS XREADGROUP GROUP test test NOACK STREAMS $Q '>' | awk 'NR > 1 && NR % 3 == 1'",
	}
	rabbitKind = &kind{
		name: "rabbitmq", server: servers.RabbitMQ, plain: "amqp", secure: "amqps",
		source: "RABBITMQ b QUEUE '$IN'", sink: "RABBITMQ b QUEUE '$OUT'",
		create: "$CLIENT create $Q", feed: "$CLIENT feed $Q", take: "$CLIENT read $Q",
	}
	kinds = []*kind{rabbitKind, natsKind, mqttKind, redisKind}
)

// each runs a test for the given kinds in parallel.
func each(t *testing.T, kinds []*kind, test func(w *queuePair)) {
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			test(newQueuePair(t, k))
		})
	}
}

// queuePair is the input and output queue of one test on a shared broker, and the node between them.
type queuePair struct {
	*kind
	t       testing.TB
	broker  *servers.Server
	in, out string
	taken   []string // from out
	matched []string // by earlier calls of expect
	dir     string   // $DIR of the commands
	follows bool

	nodes.NodeSession
}

var queuePairs atomic.Int32

func newQueuePair(t testing.TB, k *kind) *queuePair {
	n := queuePairs.Add(1)
	w := &queuePair{kind: k, t: t, broker: k.server(t), in: fmt.Sprint("in", n), out: fmt.Sprint("out", n), dir: t.TempDir()}
	w.shell(w.in, w.create+" && Q="+w.out+" && "+w.create, "")
	return w
}

func (w *queuePair) url() string {
	return w.plain + "://" + w.broker.User + ":" + w.broker.Password + "@" + w.broker.Addr
}

// programs caches the paths of the clients, since each lookup runs a script.
var programs sync.Map

func (w *queuePair) program(name string) string {
	if _, known := programs.Load(name); !known {
		programs.Store(name, servers.Program(w.t, name))
	}
	path, _ := programs.Load(name)
	return path.(string)
}

// pythonClient is the process of testdata/client.py. It exits with the test binary, which holds its input.
var pythonClient struct {
	sync.Mutex
	input io.Closer
	addr  string
}

// pythonClientAddr returns the address of pythonClient, which the first call starts.
func (w *queuePair) pythonClientAddr() string {
	pythonClient.Lock()
	defer pythonClient.Unlock()
	if pythonClient.addr != "" {
		return pythonClient.addr
	}
	var stderr nodes.Output
	c := exec.Command(w.program("python"), "testdata/client.py")
	c.Stderr = &stderr
	pythonClient.input = nodes.Must(c.StdinPipe())
	output := nodes.Must(c.StdoutPipe())
	nodes.NoError(w.t, c.Start())
	if _, err := fmt.Fscanln(output, &pythonClient.addr); err != nil {
		exit := c.Wait()
		w.t.Fatalf("client.py printed no address: %v\n%s", exit, &stderr)
	}
	return pythonClient.addr
}

// script returns a command with the variables that it may use.
func (w *queuePair) script(queue, command string) string {
	host, port, _ := net.SplitHostPort(w.broker.Addr)
	var variables string
	switch at := " -h " + host + " -p " + port; w.name {
	case "mqtt":
		variables = fmt.Sprintf("PUB=%q SUB=%q", w.program("mosquitto_pub")+at+" -q 1", w.program("mosquitto_sub")+at+" -q 1")
	case "redis":
		variables = fmt.Sprintf("REDIS=%q", w.program("redis-cli")+at+" -e --raw")
	default:
		variables = fmt.Sprintf(`client() { curl -sS --fail-with-body --noproxy '*' -H Expect: -H 'Broker: %s' `+
			`--data-binary @- "http://%s/$1/$2"; }; CLIENT=client`, w.url(), w.pythonClientAddr())
	}
	return fmt.Sprintf("%s DIR=%q Q=%s; %s", variables, w.dir, queue, command)
}

func (w *queuePair) shell(queue, command, input string) string {
	w.t.Helper()
	return nodes.Pipe(w.t, input, "sh", "-c", w.script(queue, command))
}

func (w *queuePair) produce(lines string) {
	w.t.Helper()
	w.shell(w.in, w.feed, lines)
}

const patience = 2 * time.Minute

// follow prepares take. mosquitto_sub has to keep running, because it acknowledges messages without
// printing them while it exits.
func (w *queuePair) follow() {
	if w.kind == mqttKind && !w.follows {
		w.follows = true
		c := exec.CommandContext(w.t.Context(), "sh", "-c", w.script(w.out, "exec $SUB -c -i $Q -t $Q >>$DIR/all"))
		nodes.NoError(w.t, c.Start())
		w.t.Cleanup(func() { _ = c.Wait() })
	}
}

// takeUntil reads the output until done returns true.
func (w *queuePair) takeUntil(what string, done func() bool) {
	w.t.Helper()
	w.follow()
	nodes.Poll(w.t, what, func() bool {
		for line := range strings.Lines(w.shell(w.out, w.take, "")) {
			w.taken = append(w.taken, strings.TrimSuffix(line, "\n"))
		}
		return done()
	})
}

// expect waits until the output has the lines of want, in order. Repeats are allowed.
func (w *queuePair) expect(want string) {
	w.t.Helper()
	lines := strings.Split(strings.TrimSpace(want), "\n")
	var got []string
	w.takeUntil(fmt.Sprint("the output has ", len(lines), " messages"), func() bool {
		got = nil
		for _, line := range w.taken {
			if !slices.Contains(got, line) && !slices.Contains(w.matched, line) {
				got = append(got, line)
			}
		}
		return len(got) >= len(lines)
	})
	w.matched = append(w.matched, lines...)
	if w.taken = nil; !slices.Equal(got, lines) {
		w.t.Fatalf("the output has\n%.2000s\nwant\n%.2000s", strings.Join(got, "\n"), want)
	}
}

var rows = nodes.Numbered

func (w *queuePair) startNode(o nodes.Options) { w.NodeSession = *nodes.StartSession(w.t, o) }

func (w *queuePair) expand(text string) string {
	text = strings.NewReplacer("$SOURCE", w.source, "$SINK", w.sink, "$CONFIG", "'addr' = '"+w.url()+"'"+w.config).Replace(text)
	return strings.NewReplacer("$IN", w.in, "$OUT", w.out, "$TYPE", strings.ToUpper(w.name)).Replace(text)
}

func (w *queuePair) do(text string) {
	w.t.Helper()
	w.Do(w.expand(text))
}

// domain creates a domain with the client b and the relay numbers, and a node if there is none.
func (w *queuePair) domain(name, config string) {
	w.t.Helper()
	if w.Session == nil {
		w.startNode(nodes.Options{})
	}
	w.CreateDomain(name)
	w.do("CREATE CLIENT b TYPE $TYPE CONFIG {" + config + `};
CREATE SCHEMA numbered (n I64);
CREATE RELAY numbers SCHEMA numbered UNBRANCHED;`)
}

// copyRows defines a pipeline from the input to the output. The clauses follow the source and the sink.
func (w *queuePair) copyRows(source, sink string) {
	w.t.Helper()
	w.do("CREATE INGESTOR feed FROM $SOURCE " + source + " DECODE JSON TO numbers;\n" +
		"CREATE EMITTER drain FROM numbers TO $SINK " + sink + " ENCODE JSON;")
}

func (w *queuePair) awaitReady() {
	w.t.Helper()
	nodes.Poll(w.t, "the ingestor is ready", func() bool { i := w.Ingestor("feed"); return i.Ready && i.Transient == "" })
}

// connector returns the process id of the node's nervix-connectors, once it runs.
func (w *queuePair) connector() (pid int) {
	var pids []int
	nodes.Poll(w.t, "the connector runs", func() bool {
		pids = w.Node.Drivers()
		return len(pids) > 0
	})
	return pids[len(pids)-1]
}
