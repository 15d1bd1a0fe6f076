// SPDX-License-Identifier: Apache-2.0

package commits

import (
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

const exact = "delivery: exactly once"

// deliverRange commits the rows first to last one at a time.
func deliverRange(t *testing.T, w *nodes.Workspace, first, last int) {
	for _, line := range strings.Fields(nodes.Numbered(first, last)) {
		deliver(t, w, line)
	}
}

// serveKafka runs an emitter that writes to one partition of the namespace's topic. The emitter has
// the namespace's name.
func (f *namespace) serveKafka() *nodes.Workspace {
	f.createTopic(f.name, nil)
	return f.serve("CREATE EMITTER $NAME FROM items TO KAFKA broker TOPIC '$NAME' VALUES {'key' = 'k'}" +
		mode + "ENCODE JSON")
}

// awaitTopic requires the topic to have exactly the rows first to last.
func (f *namespace) awaitTopic(first, last int) {
	want := numbersOf(nodes.Numbered(first, last))
	nodes.Poll(f.t, "the rows are visible", func() bool { return len(numbersOf(f.consume())) >= len(want) })
	nodes.Equal(f.t, numbersOf(f.consume()), want)
}

// listedProducer returns the transactional producer of serveKafka.
func (f *namespace) listedProducer() kadm.ListedTransaction {
	for id, listed := range nodes.Must(kadm.NewClient(f.producer).ListTransactions(f.t.Context(), nil, nil)) {
		if strings.HasSuffix(id, "/d/"+f.name) {
			return listed
		}
	}
	f.t.Fatal("the emitter has no transactional id")
	return kadm.ListedTransaction{}
}

// fenceProducer raises the epoch of a transactional id, as the timeout of a transaction does. It
// returns the new epoch, or -1 if the coordinator is busy.
func (f *namespace) fenceProducer(id string) int16 {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.TransactionTimeoutMillis = &id, 30_000
	return nodes.Must(request.RequestWith(f.t.Context(), f.producer)).ProducerEpoch
}

func TestKafkaFencedProducerAndRecreatedTopic(t *testing.T) {
	t.Parallel()
	f := newNamespace(t)
	w := f.serveKafka()
	deliverRange(t, w, 1, 2)
	nodes.Poll(t, "the producer is fenced", func() bool { return f.fenceProducer(f.listedProducer().TxnID) >= 0 })
	deliverRange(t, w, 3, 4)
	f.awaitTopic(1, 4)
	w.AwaitResponse("d", "DESCRIBE EMITTER "+f.name, exact)

	nodes.Must(kadm.NewClient(f.producer).DeleteTopic(t.Context(), f.name))
	f.createTopic(f.name, nil)
	deliverRange(t, w, 5, 6)
	f.awaitTopic(5, 6)
	w.AwaitResponse("d", "DESCRIBE EMITTER "+f.name, "token was lost")
}

// Each transaction takes one of 32,767 epochs, so a busy emitter gets a new producer id every few minutes.
func TestKafkaEpochOverflow(t *testing.T) {
	soak.Only(t, "sends 32,000 requests")
	f := newNamespace(t)
	w := f.serveKafka()
	deliverRange(t, w, 1, 1)
	before := f.listedProducer()
	for epoch := int16(0); epoch < math.MaxInt16-15; {
		epoch = f.fenceProducer(before.TxnID)
	}
	deliverRange(t, w, 2, 3)
	failures := strings.Count(w.Node.Log(), "publishing failed")
	nodes.Equal(t, f.listedProducer().ProducerID, before.ProducerID)

	deliverRange(t, w, 4, 30)
	if f.listedProducer().ProducerID == before.ProducerID {
		t.Fatal("the producer id has not changed")
	}
	f.awaitTopic(1, 30)
	w.AwaitResponse("d", "DESCRIBE EMITTER "+f.name, exact)
	nodes.Equal(t, strings.Count(w.Node.Log(), "publishing failed"), failures)
}

func TestPostgresTablesThatLoseRows(t *testing.T) {
	t.Parallel()
	f := newNamespace(t)
	f.psql(`CREATE TABLE a (n bigint, tag text) PARTITION BY RANGE (n);
		CREATE UNLOGGED TABLE part PARTITION OF a DEFAULT`)
	const create = "CREATE EMITTER e FROM items TO POSTGRES db INSERT TO TABLE '$NAME.a'" + mode
	w := f.serve(create)
	w.AwaitResponse("d", "DESCRIBE EMITTER e", "part is unlogged")
	host, port, _ := strings.Cut(f.postgres.Addr, ":")
	f.psql(`DROP TABLE a; CREATE EXTENSION IF NOT EXISTS postgres_fdw;
		CREATE SERVER $NAME FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '` + host + `', port '` + port + `');
		CREATE FOREIGN TABLE a (n bigint, tag text) SERVER $NAME`)
	w.AwaitResponse("d", "DESCRIBE EMITTER e", "a is a foreign table")
	f.psql("DROP FOREIGN TABLE a; CREATE TABLE a (n bigint, tag text)")
	deliverRange(t, w, 1, 1)

	// Row 2 is lost with its token, as in a failover to an asynchronous replica.
	token := f.psql("SELECT token FROM nervix_commits")
	deliverRange(t, w, 2, 2)
	f.psql("DELETE FROM a WHERE n = 2; UPDATE nervix_commits SET token = '" + token + "'")
	deliverRange(t, w, 3, 3)
	w.AwaitResponse("d", "DESCRIBE EMITTER e", "may lack rows")

	w.Exec("d", "DROP EMITTER e")
	w.Exec("d", f.expand(create))
	deliverRange(t, w, 4, 4)
	w.AwaitResponse("d", "DESCRIBE EMITTER e", exact)
	nodes.Equal(t, f.psql("SELECT n FROM a ORDER BY n"), "1\n3\n4")
}
