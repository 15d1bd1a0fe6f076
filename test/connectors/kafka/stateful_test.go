// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/state/stateful"
)

// startBids runs the workload of package stateful on the input topic. Its results appear in root.
func (w *topicPair) startBids(root, offsets string) *stateful.Bids {
	bids := stateful.NewBids(w.t, root, func(partition int, lines string) {
		var records []*kgo.Record
		for line := range strings.Lines(lines) {
			records = append(records, &kgo.Record{Topic: w.in, Partition: int32(partition), Value: []byte(line)})
		}
		nodes.NoError(w.t, w.client.ProduceSync(w.t.Context(), records...).FirstErr())
	})
	w.CreateDomain("d")
	w.do("CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER, " + longSession + "}")
	w.do(stateful.Program("KAFKA k TOPIC $IN OFFSET BY " + offsets + " INSTANCES 2"))
	return bids
}

func TestWindowsAreExactAfterKills(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, stateful.Partitions)
		bids := w.startBids(w.Node.Root, offsets)
		bids.Survive(soak.Count(2, 200), w.Restart)
		bids.Close()
		bids.Check()
	})
}

func TestWindowsAreExactAfterFailovers(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		if offsets == "DOMAIN" && !soak.On() {
			t.Skip("set NERVIX_SOAK; package stateful covers the failover of stored positions")
		}
		w := newTopicPair(t)
		w.create(w.in, stateful.Partitions)
		c := nodes.StartCluster(t, 3, nodes.Options{})
		w.Session = c.Nodes[0].Dial()
		bids := w.startBids(c.Root, offsets)
		stateful.AwaitReplicas(c)
		bids.Survive(soak.Count(1, 200), func() { stateful.FailOver(t, c) })
		bids.Close()
		bids.Check()
	})
}

// Rows that a user has asked for again must not be mistaken for redeliveries.
func TestRewoundGroupIsCountedAgain(t *testing.T) {
	t.Parallel()
	w := start(t, 1)
	w.CreateDomain("d")
	w.do(`CREATE CLIENT k TYPE KAFKA CONFIG {$BROKER};
CREATE SCHEMA numbered (n I64);
CREATE RELAY numbers SCHEMA numbered UNBRANCHED;
CREATE RELAY sums SCHEMA numbered UNBRANCHED;
CREATE INGESTOR feed FROM KAFKA k TOPIC $IN OFFSET BY $GROUP DECODE JSON TO numbers;
CREATE WINDOW PROCESSOR pairs FROM numbers WIDTH 2 MESSAGES STEP 2 MESSAGES TO sums SET n = SUM(input.n);
CREATE EMITTER drain FROM sums TO KAFKA k TOPIC $OUT ENCODE JSON;
START;`)
	w.produce(rows(1, 3))
	w.expect(`{"n":3}`)
	w.stop("$GROUP")
	var first kadm.Offsets
	first.AddOffset(w.in, 0, 0, -1)
	nodes.Poll(w.t, "the group is rewound", func() bool { return w.admin.CommitAllOffsets(t.Context(), w.group, first) == nil })
	w.do("START")
	w.expect(`{"n":3}` + "\n" + `{"n":4}` + "\n" + `{"n":5}`)
	if !strings.Contains(w.Node.Log(), "was rewound") {
		t.Errorf("no warning in\n%s", w.Node.Log())
	}
}
