// SPDX-License-Identifier: Apache-2.0

package brokers

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func (w *queuePair) secureURL(password string) string {
	return w.secure + "://" + w.broker.User + ":" + password + "@" + w.broker.TLSAddr
}

func TestVerify(t *testing.T) {
	t.Parallel()
	each(t, kinds, func(w *queuePair) {
		type object = map[string]any
		client := object{"addr": w.secureURL(w.broker.Password), "tls_ca_file": w.broker.CA}
		sides := map[*kind][2]object{
			natsKind:   {{"stream": w.in, "consumer": "g"}, {"subject": w.out}},
			mqttKind:   {{"topic": w.in}, {"topic": w.out}},
			redisKind:  {{"key": w.in, "group": "g"}, {"key": w.out}},
			rabbitKind: {{"queue": w.in}, {"queue": w.out}},
		}[w.kind]
		if w.kind == mqttKind {
			client["client_id"] = w.in
			w.follow()
		}
		// RabbitMQ queues and NATS streams leave no trace of a purge.
		expire := map[*kind]string{
			mqttKind:  w.script(w.in, "$PUB -i $Q -t unused -n"),
			redisKind: w.script(w.in, "$REDIS XTRIM $Q MAXLEN 0"),
		}[w.kind]
		config, _ := json.Marshal(object{
			"expire": expire,
			"kind":   w.name, "client": client, "source": sides[0], "sink": sides[1],
			"feed": w.script(w.in, w.feed), "read": w.script(w.out, "("+w.take+") >>arrived && cat arrived"),
		})
		dir := w.t.TempDir()
		nodes.WriteFile(w.t, filepath.Join(dir, "verify.json"), config)
		verify := fmt.Sprintf("cd %q && %q connector verify %q --config verify.json --timeout 4m",
			dir, nodes.Built().Daemon, nodes.Built().Drivers)
		if report := w.shell("", verify, ""); strings.Contains(report, "n/a   source.") ||
			strings.Contains(report, "n/a   sink.") {
			w.t.Fatal(report)
		}
	})
}

func (w *queuePair) expectRefused(statement, pattern string) {
	w.t.Helper()
	if said := w.Refused(w.expand(statement)); !regexp.MustCompile(pattern).MatchString(said) || strings.Contains(said, "wrong/pass") {
		w.t.Fatalf("%s: %q does not match %q", statement, said, pattern)
	}
}

func TestLoginFailures(t *testing.T) {
	t.Parallel()
	const refused = `(?i)authorization violation|not authorized|WRONGPASS|username or password not allowed`
	each(t, kinds, func(w *queuePair) {
		const reader = "CREATE INGESTOR feed FROM $SOURCE DECODE JSON TO numbers"
		w.domain("untrusted", "'addr' = '"+w.secureURL(w.broker.Password)+"'")
		w.do(reader)
		w.expectRefused("START", "certificate signed by unknown authority")

		config := fmt.Sprintf("'addr' = '%s', 'tls_ca_file' = '%s'%s", w.secureURL("{{ secret.login }}"), w.broker.CA, w.config)
		w.Node.SetSecret("login", "wrong/pass")
		w.domain("reading", config)
		w.do(reader)
		w.expectRefused("START", refused)

		w.domain("writing", config)
		nodes.WriteFile(w.t, filepath.Join(w.Node.Root, "rows"), []byte(rows(1, 3)))
		w.do(`CREATE INGESTOR feed FROM FILE 'rows' DECODE JSON TO numbers;
CREATE EMITTER drain FROM numbers TO $SINK ENCODE JSON;
START;`)
		w.AwaitMatch("EMITTER drain", refused)
		w.Node.SetSecret("login", w.broker.Password)
		w.expect(rows(1, 3))
		if log := w.Node.Log(); strings.Contains(log, "wrong/pass") || strings.Contains(log, "wrong%2Fpass") {
			w.t.Errorf("the log has the password:\n%s", log)
		}
	})
}

// A missing queue or stream fails START for a source. Once running, both sides wait for it.
func TestMissingQueue(t *testing.T) {
	t.Parallel()
	const missing = `no queue|does not exist|stream not found|no stream stores`
	each(t, []*kind{natsKind, rabbitKind}, func(w *queuePair) {
		w.domain("d", "$CONFIG")
		w.copyRows("", "")
		w.shell(w.in, "$CLIENT delete $Q", "")
		w.expectRefused("START", missing)
		w.shell(w.in, w.create, "")
		w.do("START")
		w.produce(rows(1, 1))
		w.expect(rows(1, 1))

		w.shell(w.out, "$CLIENT delete $Q", "")
		w.produce(rows(2, 4))
		w.AwaitMatch("EMITTER drain", missing)
		w.shell(w.out, w.create, "")
		w.expect(rows(2, 4))

		w.shell(w.in, "$CLIENT delete $Q", "")
		w.AwaitMatch("INGESTOR feed", missing)
		w.shell(w.in, w.create, "")
		w.produce(rows(5, 5))
		w.expect(rows(5, 5))
	})
}

// The limit of each test server is 1 MiB, and that of a stream 500,000 bytes. Redis has none below ours.
func TestBadMessages(t *testing.T) {
	t.Parallel()
	each(t, kinds, func(w *queuePair) {
		w.domain("d", "$CONFIG")
		w.do(`CREATE SCHEMA padded (n I64, text STRING);
CREATE SCHEMA failure (n I64, why STRING);
CREATE RELAY texts SCHEMA padded UNBRANCHED;
CREATE RELAY failures SCHEMA failure UNBRANCHED;
CREATE INGESTOR feed FROM $SOURCE DECODE JSON TO texts SET n = input.n, text = repeat('x', input.n);
CREATE EMITTER drain FROM texts TO $SINK ENCODE JSON
  ON MESSAGE ERROR SEND TO failures SET n = input.n, why = error.message;
CREATE EMITTER report FROM failures TO FILE 'failures' ENCODE JSON;`)
		large := map[*kind][]int{natsKind: {600_000, 1_100_000}, mqttKind: {1_100_000}, rabbitKind: {1_100_000}}[w.kind]
		input := `{"n":1,"text":""}` + "\nnot JSON\n"
		for _, n := range append(large, 2) {
			input += fmt.Sprintf(`{"n":%d,"text":""}`+"\n", n)
		}
		w.produce(input)
		w.do("START")
		w.expect(`{"n":1,"text":"x"}` + "\n" + `{"n":2,"text":"xx"}`)
		for _, n := range large {
			rejected := regexp.MustCompile(fmt.Sprintf(`"n":%d,.*(too large|exceeds maximum)`, n))
			nodes.Poll(w.t, "the large message is rejected", func() bool {
				return rejected.MatchString(w.Node.Read(w.t, "failures"))
			})
		}
	})
}

func TestHeaders(t *testing.T) {
	t.Parallel()
	each(t, []*kind{natsKind, rabbitKind}, func(w *queuePair) {
		w.domain("d", "$CONFIG")
		w.do(`CREATE SCHEMA tagged (n I64, tag STRING OPTIONAL);
CREATE RELAY tags SCHEMA tagged UNBRANCHED;
CREATE INGESTOR feed FROM $SOURCE DECODE JSON TO tags SET n = input.n, tag = read_header('Tag');
CREATE EMITTER drain FROM tags TO $SINK ENCODE JSON INVOKE write_header('Seen', coalesce(input.tag, 'none'));
START;`)
		tag := map[*kind]string{natsKind: `"7"`, rabbitKind: "7"}[w.kind]
		w.produce(`{"n":1}` + "\t" + `{"Tag":` + tag + "}\n" + rows(2, 2))
		w.takeUntil("both messages arrive", func() bool { return len(w.taken) >= 2 })
		if !strings.HasSuffix(w.taken[0], `"tag":"7"}`+"\t"+`{"Seen": "7"}`) || !strings.HasSuffix(w.taken[1], `{"Seen": "none"}`) {
			w.t.Fatal(w.taken)
		}
	})
}

// The instances share the messages. An MQTT session that is no longer used must not keep its share.
func TestInstances(t *testing.T) {
	t.Parallel()
	each(t, []*kind{natsKind, mqttKind, rabbitKind}, func(w *queuePair) {
		w.domain("d", "'addr' = '"+w.url()+"'")
		w.copyRows("INSTANCES 3", "")
		l := &load{queuePair: w, seen: map[int]bool{}}
		w.do("CREATE EMITTER progress FROM numbers TO FILE '$IN' ENCODE JSON")
		for _, instances := range []int{3, 2} {
			w.do(fmt.Sprint("ALTER INGESTOR feed SET FROM $SOURCE INSTANCES ", instances))
			w.do("START")
			w.awaitReady()
			l.write()
			if repeated := l.audit(0); repeated > window {
				w.t.Fatalf("%d instances repeated %d rows", instances, repeated)
			}
			w.do("STOP")
		}
	})
}

// Each hop is written in one mode and read in another; the last one is read by the independent client.
func TestOtherModes(t *testing.T) {
	t.Parallel()
	const lossy = " MODE NO_ACK SEQUENTIAL ON QUIESCE DROP"
	hops := map[*kind][][2]string{
		natsKind: {
			{"NATS b SUBJECT '$IN.a' MODE NO_ACK", "NATS b SUBJECT '$IN.*' QUEUE GROUP 'q' INSTANCES 1" + lossy},
			{"$SINK MODE JETSTREAM ACK SEQUENTIAL"},
		},
		mqttKind: {
			{"MQTT b TOPIC '$IN/a' MODE QOS 0", "MQTT b TOPIC '$IN/+'" + lossy},
			{"$SINK MODE QOS 2 ACK PARALLEL MAX 100"},
		},
		redisKind: {
			{"REDIS PUBSUB b CHANNEL '$IN' MODE NO_ACK", "REDIS PUBSUB b CHANNEL '$IN'" + lossy},
			{"$SINK"},
		},
		rabbitKind: {{"RABBITMQ b QUEUE '$IN' MODE NO_ACK", "$SOURCE MODE ACK SEQUENTIAL"}, {"$SINK MODE ACK SEQUENTIAL"}},
	}
	each(t, kinds, func(w *queuePair) {
		hop := hops[w.kind]
		w.domain("reading", "'addr' = '"+w.url()+"'")
		w.do("CREATE INGESTOR feed FROM " + hop[0][1] + " DECODE JSON TO numbers;\n" +
			"CREATE EMITTER drain FROM numbers TO " + hop[1][0] + " ENCODE JSON;\nSTART;")
		w.awaitReady()
		w.domain("writing", "'addr' = '"+w.url()+"'")
		nodes.WriteFile(w.t, filepath.Join(w.Node.Root, "rows"), []byte(rows(1, 100)))
		w.do("CREATE INGESTOR feed FROM FILE 'rows' DECODE JSON TO numbers;\n" +
			"CREATE EMITTER drain FROM numbers TO " + hop[0][0] + " ENCODE JSON;\nSTART;")
		w.expect(rows(1, 100))
	})
}

// Another consumer has died with pending entries, one of which was deleted since. Two emitters share one
// connection.
func TestRedisPendingEntries(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, redisKind)
	w.shell(w.in, "$REDIS", w.expand(`XADD $IN 1 payload '{"n":1}'
XADD $IN 2 payload '{"n":2}'
XADD $IN 3 other '{"n":3}'
XADD $IN 4 payload '{"n":4}'
XGROUP CREATE $IN g 0
XREADGROUP GROUP g dead STREAMS $IN >
XDEL $IN 2
XADD $IN 5 payload '{"n":5}'
`))
	w.domain("d", "$CONFIG")
	w.do(`CREATE CLIENT one TYPE REDIS POOL SIZE MIN 0 MAX 1 CONFIG {$CONFIG};
CREATE INGESTOR feed FROM $SOURCE MODE ACK SEQUENTIAL DECODE JSON TO numbers;
CREATE EMITTER drain FROM numbers TO REDIS STREAM one KEY '$OUT' ENCODE JSON;
CREATE EMITTER copy FROM numbers TO REDIS STREAM one KEY '$OUT-copy' ENCODE JSON;
START;`)
	w.expect(rows(1, 1) + rows(4, 5))
	w.AwaitMatch("INGESTOR feed", `"skipped": ?1\b`)
	w.AwaitMatch("INGESTOR feed", "entry 3-0 has no field named payload")
	nodes.Poll(w.t, "no entry is pending", func() bool { return strings.HasPrefix(w.shell(w.in, "$REDIS XPENDING $Q g", ""), "0\n") })
}

// Only entries that are trimmed before they are read are reported, and only once.
func TestRedisTrimmedEntries(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, redisKind)
	trim := func(keep int) { w.shell(w.in, fmt.Sprint("$REDIS XTRIM $Q MAXLEN ", keep), "") }
	w.produce(rows(1, 3))
	trim(1) // before the group exists
	w.domain("d", "$CONFIG")
	w.copyRows("", "")
	w.do("START")
	w.expect(rows(3, 3))
	trim(0)
	// Each step loses some entries, and then trims some that were read.
	for _, step := range []struct{ first, lost, kept int }{{10, 5, 2}, {20, 3, 0}} {
		w.do("STOP")
		end := step.first + step.lost + step.kept
		w.produce(rows(step.first, end-1))
		trim(step.kept)
		w.do("START")
		reported := fmt.Sprintf(`"%d entries were trimmed or deleted before group g read them`, step.lost)
		w.AwaitMatch("INGESTOR feed", reported)
		w.produce(rows(end, end))
		w.expect(rows(end-step.kept, end))
		trim(0)
		w.produce(rows(end+1, end+1))
		w.expect(rows(end+1, end+1))
		w.AwaitMatch("INGESTOR feed", fmt.Sprintf(`"skipped": ?%d\b`, step.lost))
		w.AwaitMatch("INGESTOR feed", fmt.Sprintf(`"lost_records": ?%d\b`, step.lost))
	}
	w.do("STOP")
	if log := w.Node.Log(); strings.Count(log, "trimmed") != 2 {
		t.Errorf("want two warnings:\n%s", log)
	}
}

// Entries that another consumer takes during the ingestor's blocked read are neither lost nor to be read again.
func TestRedisEntriesOfAnotherConsumer(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, redisKind)
	w.domain("d", "$CONFIG")
	w.copyRows("", "")
	w.do("START")
	for n := 1; n <= 2; n++ {
		w.produce(rows(n, n))
		w.expect(rows(n, n))
		w.shell(w.in, `printf '%s\n' MULTI "XADD $Q * payload a" "XADD $Q * payload b" `+
			`"XREADGROUP GROUP g other NOACK STREAMS $Q >" "XTRIM $Q MAXLEN 1" EXEC | $REDIS`, "")
		if n == 2 {
			time.Sleep(1500 * time.Millisecond) // this read ends without an entry
		}
	}
	w.produce(rows(3, 3))
	w.expect(rows(3, 3))
	w.do("STOP")
	if log := w.Node.Log(); strings.Contains(log, "trimmed") {
		t.Errorf("a loss was reported:\n%s", log)
	}
}

// The blocked read of a predecessor takes an entry after the ingestor has opened. The window is full
// meanwhile, because the sink's key has the wrong type.
func TestRedisEntryTakenByPredecessor(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, redisKind)
	w.shell(w.out, "$REDIS SET $Q text", "")
	w.produce(rows(1, 1))
	w.domain("d", "$CONFIG")
	w.copyRows("MODE ACK SEQUENTIAL", "")
	w.do("START")
	w.AwaitMatch("EMITTER drain", "WRONGTYPE")
	w.shell(w.in, "$REDIS", w.expand(`MULTI
XADD $IN * payload '{"n":2}'
XREADGROUP GROUP g nervix STREAMS $IN >
EXEC
`))
	w.shell(w.out, "$REDIS DEL $Q && "+w.create, "")
	w.expect(rows(1, 2))
}

// A session with a fixed client id keeps the subscription of an earlier topic.
func TestMQTTSessions(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, mqttKind)
	w.domain("d", "$CONFIG")
	w.do(`CREATE SCHEMA located (n I64, topic STRING OPTIONAL);
CREATE RELAY places SCHEMA located UNBRANCHED;
CREATE INGESTOR feed FROM MQTT b TOPIC '$IN/+' DECODE JSON TO places SET n = input.n, topic = metadata.topic;
CREATE EMITTER drain FROM places TO $SINK ENCODE JSON;
START;`)
	w.awaitReady()
	w.produce(rows(1, 1))
	w.shell(w.in+"/a", w.feed, rows(2, 2))
	w.expect(w.expand(`{"n":2,"topic":"$IN/a"}`))
	w.AwaitMatch("INGESTOR feed", `"skipped": ?1\b`)
	w.expectRefused("CREATE INGESTOR other FROM $SOURCE DECODE JSON TO numbers", "ingestor feed already uses the client_id")
	w.do("DROP INGESTOR other")
	w.expectRefused("CREATE INGESTOR several FROM $SOURCE INSTANCES 2 DECODE JSON TO numbers", `must contain \{\{instance\}\}`)
	w.expectRefused("CREATE INGESTOR invalid FROM MQTT b TOPIC 'a/#/b' DECODE JSON TO numbers", "not an MQTT topic")
	w.expectRefused("CREATE EMITTER other FROM numbers TO MQTT b TOPIC 'a/+' ENCODE JSON", "cannot have wildcards")
}

// TestHowTo runs the programs of the connector's page, with the addresses and names of the test.
func TestHowTo(t *testing.T) {
	t.Parallel()
	files := map[string]string{}
	page := string(nodes.ReadFile(t, "../../../docs/reference/connectors/brokers.md"))
	for _, block := range regexp.MustCompile("(?ms)^```\\w+ file=(\\S+)\n(.*?)^```$").FindAllStringSubmatch(page, -1) {
		files[block[1]] = block[2]
	}
	each(t, kinds, func(w *queuePair) {
		program := files["shop.nspl"] + files[w.name+".nspl"]
		if w.kind == rabbitKind {
			program = regexp.MustCompile(`(?s)CREATE CLIENT .*?;\n`).ReplaceAllLiteralString(program, files["client.nspl"])
		}
		program = strings.NewReplacer("'orders'", "'$IN'", "'large'", "'$OUT'", "localhost:5671", w.broker.TLSAddr,
			"localhost", w.broker.Addr, "/etc/rabbitmq/ca.pem", w.broker.CA).Replace(program)
		w.startNode(nodes.Options{})
		w.Node.SetSecret("rabbitmq", w.broker.Password)
		statements := nodes.Statements(program)
		use := slices.IndexFunc(statements, func(s string) bool { return strings.HasPrefix(s, "USE") })
		w.do(statements[0])
		w.Use("shop")
		for _, statement := range statements[use+1:] {
			w.do(statement)
		}
		nodes.Poll(w.t, "the ingestor is ready", func() bool { return w.Ingestor("reader").Ready })
		w.produce(`{"id":1,"customer":"ann","amount":250.5}` + "\n" + `{"id":2,"customer":"bob","amount":12.5}` + "\n")
		w.expect(`{"id":1,"customer":"ann","amount":250.5}`)
	})
}
