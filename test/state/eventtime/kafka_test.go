// SPDX-License-Identifier: Apache-2.0

package eventtime

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// Without a TIMESTAMP clause, the event time is that of the Kafka record.
func TestKafkaRecordTimes(t *testing.T) {
	t.Parallel()
	broker, topic := servers.Kafka(t).Addr, fmt.Sprint("times-", time.Now().UnixNano())
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic(topic), kgo.UnknownTopicRetries(-1))
	nodes.NoError(t, err)
	defer producer.Close()
	keep := map[string]*string{"retention.ms": new("-1")}
	if _, err := kadm.NewClient(producer).CreateTopic(t.Context(), 1, 1, keep, topic); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"03-02 10:00", "09-02 10:00", "03-02 10:02", "05-02 10:00", "03-02 10:03"} {
		at, _ := time.Parse("2006-01-02 15:04", "2020-"+text)
		record := &kgo.Record{Value: []byte(events("00:00")[0]), Timestamp: at}
		nodes.NoError(t, producer.ProduceSync(t.Context(), record).FirstErr())
	}

	w := nodes.NewWorkspace(t)
	node := w.Serve()
	p := program("FROM KAFKA broker TOPIC '"+topic+"' OFFSET BY DOMAIN DECODE JSON "+
		"FILTER WHERE metadata.timestamp < '2020-08-01' TO events", hourly)
	client := "CREATE CLIENT broker TYPE KAFKA CONFIG {'bootstrap.servers' = '" + broker + "'};"
	w.Apply(strings.Replace(p, "USE d;", "USE d;"+client, 1))
	w.AwaitRows("out.ndjson", 1)
	if got, want := results(w, "since", "n"), "10:00,2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	node.AwaitLog(t, "operation=late")
	nodes.Contains(t, node.Log(), "ingestor reader, "+topic, ", offset 3;")
}
