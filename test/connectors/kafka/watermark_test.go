// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// countHours starts a pipeline that writes the number of rows of each hour to the output.
func (w *topicPair) countHours(parallelism int, idleTimeout string) {
	w.t.Helper()
	w.CreateDomain("d")
	w.do(fmt.Sprintf(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER};
CREATE SCHEMA event (at DATETIME);
CREATE SCHEMA numbered (n I64);
CREATE RELAY events SCHEMA event UNBRANCHED;
CREATE RELAY sums SCHEMA numbered UNBRANCHED;
CREATE INGESTOR feed PARALLELISM %d FROM KAFKA k TOPIC $IN OFFSET BY $GROUP DECODE JSON TIMESTAMP AT at TO events;
CREATE WINDOW PROCESSOR hours FROM events WIDTH 1h DURATION STEP 1h DURATION ALIGNED ALLOWED LATENESS 0s
  IDLE TIMEOUT %s TO sums SET n = COUNT(*);
CREATE EMITTER drain FROM sums TO KAFKA k TOPIC $OUT ENCODE JSON;
START;`, parallelism, idleTimeout))
}

// sendHour writes one row with a time in the given hour to each partition.
func (w *topicPair) sendHour(hour int) {
	w.t.Helper()
	for partition := range w.ends(w.in) {
		value := fmt.Appendf(nil, `{"at":"2020-01-01T%02d:30:00Z"}`, hour)
		record := &kgo.Record{Topic: w.in, Partition: partition, Value: value}
		nodes.NoError(w.t, w.client.ProduceSync(w.t.Context(), record).FirstErr())
	}
}

// The group moves partitions that were read to their end. None may hold the watermark for IDLE TIMEOUT.
func TestMovedPartitionsDoNotHoldTheWatermark(t *testing.T) {
	t.Parallel()
	w := start(t, 4)
	w.sendHour(1)
	w.countHours(3, "1h")
	w.awaitMembers(3)
	w.AwaitMatch("WINDOW PROCESSOR hours", `"time":"2020-01-01T01:30`)
	w.stop("$GROUP")
	w.Script("ALTER INGESTOR feed SET PARALLELISM 2; START")
	w.awaitMembers(2)
	w.sendHour(2)
	w.expect(rows(4, 4))
}

func TestHangingBrokerHoldsTheWatermark(t *testing.T) {
	const window, idle = "WINDOW PROCESSOR hours", `"time":"2020-01-01T01:[^"]*","held_by":"feed"`
	w := start(t, 1)
	w.sendHour(1)
	w.countHours(1, "100ms")
	w.AwaitMatch(window, idle)
	resume := w.broker.Freeze(t)
	w.Node.AwaitLog(w.t, "the source is failing")
	w.AwaitMatch(window, `"held_by":"feed `+w.in+`-0"`)
	resume()
	w.AwaitMatch(window, idle)
}
