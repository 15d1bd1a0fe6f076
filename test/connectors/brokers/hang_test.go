// SPDX-License-Identifier: Apache-2.0

package brokers

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// A hung broker keeps its connections open, and must not be taken for an idle one. The test is not
// parallel, because it suspends the shared brokers.
func TestHungBrokerPausesExpiry(t *testing.T) {
	each(t, []*kind{mqttKind, redisKind}, func(w *queuePair) {
		w.domain("d", "$CONFIG")
		w.do(`CREATE RELAY firsts SCHEMA numbered UNBRANCHED;
			CREATE INGESTOR feed FROM $SOURCE DECODE JSON TO numbers;
			CREATE DEDUPLICATOR once FROM numbers DEDUPLICATE ON n MAX TIME 1h TO firsts;
			CREATE EMITTER keep FROM firsts TO FILE 'out' ENCODE JSON;
			START`)
		w.awaitReady()
		w.produce(rows(1, 1))
		w.awaitFile(rows(1, 1))

		resume := w.broker.Freeze(w.t)
		// These are the texts from before the connection is given up.
		w.AwaitMatch("INGESTOR feed", "no response for|not accepted an acknowledgement")
		nodes.Poll(w.t, "expiry is paused", func() bool {
			return strings.Contains(w.Do("DESCRIBE DEDUPLICATOR once").Text, "unreachable")
		})
		resume()
		w.awaitReady()
		w.produce(rows(2, 2))
		w.awaitFile(rows(1, 2))
	})
}
