// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// Broker 2 leads both topics and stays down, so the source and the sink must follow the new leader.
func TestLeaderOfThreeBrokersIsKilled(t *testing.T) {
	t.Parallel()
	brokers := servers.KafkaCluster(t)
	w := newTopicPairOn(t, brokers[0])
	for _, topic := range []string{w.in, w.out} {
		request := kmsg.NewPtrCreateTopicsRequest()
		request.Topics = []kmsg.CreateTopicsRequestTopic{{
			Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3, 1}}},
		}}
		nodes.Poll(w.t, topic+" has three replicas in sync", func() bool {
			_, _ = request.RequestWith(t.Context(), w.client) // fails until all brokers have registered
			topics, _ := w.admin.ListTopics(t.Context(), topic)
			return len(topics[topic].Partitions[0].ISR) == 3
		})
	}
	w.startNode(nodes.Options{})
	w.define(copyProgram{offsets: windowed("$GROUP"), config: longSession})
	l := w.newLoad(1)
	l.during(func() { brokers[1].Kill(t) })
	l.during(func() {})
	if repeated := l.audit(); repeated > window {
		t.Errorf("%d rows were repeated, MAX is %d", repeated, window)
	}
	w.awaitCommitted()
	if log := w.Node.Log(); strings.Contains(log, "gap in the input") {
		t.Errorf("a gap was reported:\n%s", log)
	}
}
