// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestProducersAndConsumers(t *testing.T) {
	each(t, map[string]func(*testing.T, *nodes.Node){
		"outcomes": outcomesAreIndependent, "window": windowIsShared, "retries": retries, "reject": reject,
		"sequential": sequential, "competing": competing, "flush": flushJoinsBranches, "changes": changes,
		"wrong operator": wrongOperator, "stop": stopWithoutConsumer, "drop": dropWithoutConsumer, "paced": paced,
	})
}

func outcomesAreIndependent(t *testing.T, n *nodes.Node) {
	// One flush makes one bundle of both batches.
	r := newRowSession(t, n, unbranched+"CREATE INGESTOR i FROM CLIENT SCHEMA s TO r FLUSH EACH 200ms MAX BATCH SIZE 1MiB;\n"+
		"CREATE EMITTER e FROM r TO CLIENT SCHEMA s BATCH MAX MESSAGES 2 MAX SIZE 1MiB;\nSTART;")
	p := r.produce()
	first, second := r.send(p, lines(0, 2, "a")), r.send(p, lines(2, 4, "a"))
	r.shows("EMITTER e", "noconsumerisconnected")
	c := r.consume()
	d1, d2 := r.take(c, 1, 0, 1), r.take(c, 1, 2, 3)
	r.check(d2.Ack(r.ctx))
	_ = r.outcome(p, second, client.BatchDone)
	r.shows("INGESTOR i", `"in_flight":1`)
	r.check(d1.Ack(r.ctx))
	_ = r.outcome(p, first, client.BatchDone)
	r.shows("INGESTOR i", `"done":2`)
}

func windowIsShared(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+"CREATE INGESTOR i FROM CLIENT SCHEMA s MODE ACK SEQUENTIAL TO r;\n"+toClient+"START;")
	p1, p2, c := r.produce(), r.produce(), r.consume()
	r.send(p1, lines(1, 2, "a"))
	d := r.take(c, 1, 1)
	r.send(p2, lines(2, 3, "a"))
	r.shows("INGESTOR i", `"producers":2,"room":0,"batches":{"waiting":1,"in_flight":1}`)
	r.check(d.Ack(r.ctx))
	r.take(c, 1, 2)
}

// req: C-124
func retries(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+"CREATE EMITTER e FROM r TO CLIENT SCHEMA s MODE ACK SEQUENTIAL ACK TIMEOUT 1h "+
		"RETRY POLICY BACKOFF 1ms MAX 1ms INHERIT id SET k = uuid_v4();\nSTART;")
	p, c := r.produce(), r.consume()
	id := r.send(p, lines(1, 2, "a"))
	first := r.take(c, 1, 1)
	r.check(first.Nack(r.ctx))
	r.take(c, 2, 1)
	c.Close()
	third := r.take(r.consume(), 3, 1)
	r.equal("the third attempt", []any{third.ID, third.TimeNS, third.AppendJSON(nil, 0)},
		[]any{first.ID, first.TimeNS, first.AppendJSON(nil, 0)})
	r.check(third.Ack(r.ctx))
	_ = r.outcome(p, id, client.BatchDone)
	r.shows("EMITTER e", `"acked":1,"nacked":1,"rejected":0,"timed_out":0,"revoked":1`)
}

func reject(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+`CREATE RELAY bad SCHEMA s UNBRANCHED;
		CREATE EMITTER e FROM r TO CLIENT SCHEMA s BATCH MAX MESSAGES 2 MAX SIZE 1MiB
		  ON MESSAGE ERROR SEND TO bad SET id = input.id, k = error.message;
		CREATE EMITTER errors FROM bad TO CLIENT SCHEMA s ON MESSAGE ERROR LOG;
		START;`)
	p, c := r.produce(), r.consume()
	errors, err := r.Consume(r.ctx, r.domain, "errors")
	r.check(err)
	id := r.send(p, lines(0, 4, "a"))
	r.check(r.take(c, 1, 0, 1).Ack(r.ctx))
	r.check(r.take(c, 1, 2, 3).Reject(r.ctx, "out of stock"))
	d := r.take(errors, 1, 2, 3)
	if row := string(d.AppendJSON(nil, 0)); !strings.Contains(row, "out of stock") {
		t.Fatalf("the error record is %s", row)
	}
	r.check(d.Reject(r.ctx, "no use"))
	r.fails(r.outcome(p, id, client.BatchFailed), "row.external", "no use")
}

func sequential(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, branched+fromClient+
		"CREATE EMITTER e FROM r TO CLIENT SCHEMA s MODE ACK SEQUENTIAL ACK TIMEOUT 1h BATCH MAX MESSAGES 1 MAX SIZE 1MiB;\nSTART;")
	p, c := r.produce(), r.consume()
	r.send(p, lines(0, 2, "a"))
	first := r.take(c, 1, 0)
	r.equal("key", first.Key, `{"k":"a"}`)
	r.send(p, lines(2, 3, "b"))
	r.take(c, 1, 2) // overtakes row 1, which waits for row 0
	r.check(first.Nack(r.ctx))
	r.check(r.take(c, 2, 0).Ack(r.ctx))
	r.take(c, 1, 1)
}

func competing(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+
		"CREATE EMITTER e FROM r TO CLIENT SCHEMA s ACK TIMEOUT 1h BATCH MAX MESSAGES 1 MAX SIZE 1MiB;\nSTART;")
	p, consumers := r.produce(), []*client.Consumer{r.consume(), r.consume()}
	r.shows("EMITTER e", `"consumers":2`)
	id, sum := r.send(p, lines(1, 3, "a")), 0
	for _, c := range consumers {
		d, err := c.Next(r.ctx)
		r.check(err)
		sum += ids(d.Rows)[0]
		r.check(d.Ack(r.ctx))
	}
	r.equal("the sum of the ids", sum, 3)
	_ = r.outcome(p, id, client.BatchDone)
}

func flushJoinsBranches(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, branched+fromClient+
		"CREATE DETACHED EMITTER e FROM r TO CLIENT SCHEMA s FLUSH EACH 1h MAX BATCH SIZE 1MiB;\nSTART;")
	p, c := r.produce(), r.consume()
	for id, key := range []string{"a", "b", "a", "b"} {
		r.put(p, lines(id, id+1, key))
	}
	r.shows("EMITTER e", `"total":4`)
	r.Do("ALTER EMITTER e SET FLUSH IMMEDIATE")
	r.take(c, 1, 0, 2)
	r.take(c, 1, 1, 3)
}

// req: C-029
func changes(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+toClient+"START;")
	ended := func(p *client.Producer, c *client.Consumer, code, text string) {
		t.Helper()
		_, err := p.Next(r.ctx)
		r.fails(err, code, text)
		_, err = c.Next(r.ctx)
		r.fails(err, code, text)
	}
	p, c := r.produce(), r.consume()
	r.Do("ALTER INGESTOR i SET FILTER WHERE id > 0")
	r.send(p, lines(0, 2, "a"))
	r.check(r.take(c, 1, 1).Ack(r.ctx))
	_ = r.outcome(p, 1, client.BatchDone)

	generation := p.Generation()
	r.Do("STOP;\nSTART")
	ended(p, c, "domain.stopped", "was stopped")
	if p, c = r.produce(), r.consume(); p.Generation() <= generation {
		t.Fatalf("generation %d follows %d", p.Generation(), generation)
	}
	r.Do("ALTER SCHEMA s ADD FIELD more I64 OPTIONAL")
	ended(p, c, "object.changed", "the schema or the mode")
	p, c = r.produce(), r.consume()
	r.Do("DROP INGESTOR i;\nDROP EMITTER e")
	ended(p, c, "object.removed", "was dropped")
}

func wrongOperator(t *testing.T, n *nodes.Node) {
	nodes.WriteFile(t, filepath.Join(n.Root, "empty.ndjson"), nil)
	r := newRowSession(t, n, unbranched+fromClient+toFile+"CREATE INGESTOR reader FROM FILE 'empty.ndjson' DECODE JSON TO r;")
	_, err := r.Produce(r.ctx, r.domain, "reader")
	r.fails(err, "argument.invalid", "INGESTOR reader reads from FILE, not from a CLIENT")
	_, err = r.Consume(r.ctx, r.domain, "f")
	r.fails(err, "argument.invalid", "EMITTER f writes to FILE, not to a CLIENT")
	_, err = r.Produce(r.ctx, r.domain, "nothing")
	r.fails(err, "object.unknown", "INGESTOR nothing does not exist")
	_, err = r.Produce(r.ctx, r.domain, "i")
	r.fails(err, "domain.stopped", "is stopped")

	for statement, want := range map[string]string{
		"CREATE INGESTOR x FROM CLIENT SCHEMA s DECODE JSON TO r":                        "has no DECODE clause",
		"ALTER INGESTOR i SET DECODE JSON":                                               "has no DECODE clause",
		"ALTER INGESTOR i SET FROM FILE 'empty.ndjson'":                                  "needs DECODE",
		"CREATE INGESTOR x FROM CLIENT SCHEMA nothing TO r":                              "nothing",
		"CREATE INGESTOR x FROM CLIENT SCHEMA s MODE NO_ACK PARALLEL TO r":               "NO_ACK",
		"CREATE EMITTER x FROM r TO CLIENT SCHEMA s ENCODE JSON":                         "ENCODE",
		"CREATE EMITTER x FROM r TO CLIENT SCHEMA s INVOKE write_header('a', 'b')":       "header",
		"CREATE EMITTER x FROM r TO CLIENT SCHEMA s BATCH MAX MESSAGES 1 MAX SIZE 33MiB": "at most 32MiB",
	} {
		if got := r.Refused(statement); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}
	r.Do("ALTER INGESTOR reader SET FROM CLIENT SCHEMA s")
	r.equal("SHOW CREATE", r.Do("SHOW CREATE INGESTOR reader").Text,
		strings.Replace(r.Do("SHOW CREATE INGESTOR i").Text, "INGESTOR i", "INGESTOR reader", 1))
}

func stopWithoutConsumer(t *testing.T, n *nodes.Node) {
	if testing.Short() {
		t.Skip("waits for the drain timeout")
	}
	r := newRowSession(t, n, unbranched+"CREATE INGESTOR i FROM CLIENT SCHEMA s MODE ACK SEQUENTIAL TO r;\n"+toClient+"START;")
	p1, p2 := r.produce(), r.produce()
	admitted := r.send(p1, lines(1, 2, "a"))
	r.shows("INGESTOR i", `"in_flight":1`)
	waiting := r.send(p2, lines(2, 3, "a"))
	r.shows("INGESTOR i", `"waiting":1`)
	r.Do("STOP")
	r.fails(r.outcome(p1, admitted, client.BatchFailed), "domain.stopped", "before the batch was acknowledged")
	r.fails(r.outcome(p2, waiting, client.BatchRefused), "domain.stopped", "before it admitted the batch")
}

func dropWithoutConsumer(t *testing.T, n *nodes.Node) {
	if testing.Short() {
		t.Skip("waits for consumers")
	}
	r := newRowSession(t, n, unbranched+fromClient+toClient+"START;")
	p := r.produce()
	id := r.send(p, lines(1, 2, "a"))
	r.shows("EMITTER e", `"waiting":1`)
	r.Do("DROP EMITTER e")
	r.fails(r.outcome(p, id, client.BatchFailed), "ack.timeout", "no consumer acknowledged")
}

// req: C-134
// half: a faster clock does not shorten ACK TIMEOUT
func paced(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, schema)
	r.domain += "_paced"
	r.Do("CREATE PACED DOMAIN " + r.domain + " WITH PERIOD 1h SKEW 1h")
	r.Use(r.domain)
	r.Do("CREATE SCHEMA s (id I64, at DATETIME);\nCREATE RELAY r SCHEMA s UNBRANCHED;\n" + toClient)
	if got := r.Refused(strings.TrimSuffix(fromClient, ";\n")); !strings.Contains(got, "no TIMESTAMP clause") {
		t.Fatal(got)
	}
	r.Do("CREATE INGESTOR i FROM CLIENT SCHEMA s TIMESTAMP AT at TO r;\nSTART AT '2030-01-01T00:00:00Z'")
	p := r.produce()
	id := r.send(p, `{"id":1,"at":"2001-01-01T00:00:00Z"}`+"\n"+`{"id":2,"at":"2030-01-01T00:00:00Z"}`)
	r.check(r.take(r.consume(), 1, 2).Ack(r.ctx))
	_ = r.outcome(p, id, client.BatchDone)
	r.shows("INGESTOR i", `"late":1`)
}

func TestRunNeedsAServer(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	nodes.WriteFile(t, filepath.Join(dir, "p.nspl"), []byte("CREATE DOMAIN d;\nUSE d;\n"+unbranched+fromClient+toClient+"START;"))
	got := nodes.Run(t, dir, "run", "p.nspl")
	if got.Code != 1 || !strings.Contains(got.Stderr, "FROM CLIENT needs a server") || !strings.Contains(got.Stderr, "TO CLIENT needs") {
		t.Fatalf("%+v", got)
	}
}
