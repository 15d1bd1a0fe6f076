// SPDX-License-Identifier: Apache-2.0

package brokers

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// configAs returns the configuration of a client for another user with the same password.
func (w *queuePair) configAs(user string) string {
	return "'addr' = '" + strings.Replace(w.url(), w.broker.User+":", user+":", 1) + "'"
}

func TestNATSChecksThatAreDenied(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, natsKind)
	nodes.Must(w.jetStream().CreateConsumer(t.Context(), w.in, jetstream.ConsumerConfig{Durable: "g", MaxDeliver: 5}))
	w.domain("d", w.configAs("limited"))
	w.do(copyToFile)
	w.produce(rows(1, 2))
	w.awaitFile(rows(1, 2))
	w.AwaitDescribed("INGESTOR feed", "allow the user to publish to $JS.API.STREAM.INFO."+w.in)
	w.AwaitDescribed("INGESTOR feed", "allow the user to subscribe to $JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.")
}

func TestRedisCheckThatIsDenied(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, redisKind)
	w.shell(w.in, "$REDIS ACL SETUSER $Q on '>"+w.broker.Password+"' \"~$Q\" "+
		"+xgroup +xreadgroup +xack +xautoclaim +xpending +xrange", "")
	w.domain("d", w.configAs(w.in))
	w.do(copyToFile)
	w.produce(rows(1, 2))
	w.awaitFile(rows(1, 2))
	w.AwaitDescribed("INGESTOR feed", "allow the user XINFO")
}

// The ingestor's user may only read its input. The emitter's user may not write either, so it must not
// count a row as written.
func TestDeniedPublications(t *testing.T) {
	t.Parallel()
	each(t, []*kind{mqttKind, rabbitKind}, func(w *queuePair) {
		w.domain("d", w.configAs("limited")+w.config)
		w.copyRows("", "")
		w.do("START")
		w.produce(rows(1, 2))
		w.AwaitMatch("EMITTER drain", "(?i)not authorized|access_refused")
		var emitter struct{ Published int }
		w.Describe("EMITTER drain", &emitter)
		nodes.Equal(w.t, emitter.Published, 0)
	})
}

// Neither user may declare a queue, and the one that writes may not read.
func TestRabbitMQWithLeastPermissions(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, rabbitKind)
	w.domain("d", w.configAs("writer"))
	w.copyRows("", "")
	nodes.Contains(t, w.Refused("START"), "ACCESS_REFUSED", w.in)

	w.CreateDomain("split")
	w.do("CREATE CLIENT b TYPE RABBITMQ CONFIG {" + w.configAs("limited") + "};\n" +
		"CREATE CLIENT publisher TYPE RABBITMQ CONFIG {" + w.configAs("writer") + `};
CREATE TABLE feed (n BIGINT) FROM RABBITMQ b QUEUE '$IN' DECODE JSON;
CREATE EMITTER drain FROM feed TO RABBITMQ publisher QUEUE '$OUT' ENCODE JSON;
START`)
	w.produce(rows(1, 2))
	w.expect(rows(1, 2))
}
