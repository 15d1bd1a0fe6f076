// SPDX-License-Identifier: Apache-2.0

package views

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/servers"
)

func TestParallelViewOverKafka(t *testing.T) {
	t.Parallel()
	broker, topic := servers.Kafka(t).Addr, fmt.Sprint("orders-", time.Now().UnixNano())
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic(topic), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	nodes.NoError(t, err)
	defer producer.Close()
	_, err = kadm.NewClient(producer).CreateTopic(t.Context(), 3, 1, nil, topic)
	nodes.NoError(t, err)
	sums, counts := map[string]int{}, map[string]int{}
	produce := func() {
		var records []*kgo.Record
		for i := range 3000 {
			customer := fmt.Sprint("c", i%20)
			sums[customer] += i
			counts[customer]++
			records = append(records, kgo.StringRecord(order(customer, i)))
		}
		nodes.NoError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	}

	w := nodes.NewWorkspace(t)
	cluster := nodes.StartCluster(t, 3, nodes.Options{Root: w.Dir})
	w.Node = cluster.Nodes[0]
	program := edit(shop,
		"USE d;", "USE d; CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = '"+broker+"'};",
		"FILE 'in' FOLLOW", "KAFKA k TOPIC '"+topic+"' OFFSET BY DOMAIN",
		"TABLE orders", "TABLE orders PARALLELISM 3", "VIEW totals", "VIEW totals PARALLELISM 3")
	w.Apply(program)
	produce()
	awaitTotals(t, w.Path("out"), sums)
	w.AwaitResponse("d", "DESCRIBE VIEW totals", "owners: n1, n2, n3")
	cluster.AwaitReplicas()

	produce() // these rows are in flight at the failover
	failed := cluster.Nodes[2]
	failed.Kill()
	produce()
	awaitTotals(t, w.Path("out"), sums)
	cluster.Restart(failed)
	cluster.AwaitReplicas()

	produce()
	w.Exec("d", "ALTER VIEW totals SET PARALLELISM 2")
	produce()
	awaitTotals(t, w.Path("out"), sums)
	shows(t, w.Exec("d", "DESCRIBE VIEW totals"), "generation: 1", "parallelism: 2", "counting: exact")

	// A changed query replays the topic, and its ingestor follows the parallelism of the table.
	w.Apply(edit(program, "SUM", "COUNT"))
	produce()
	awaitTotals(t, w.Path("out"), counts)
	w.Exec("d", "ALTER TABLE orders SET PARALLELISM 2")
	produce()
	awaitTotals(t, w.Path("out"), counts)
	shows(t, w.Exec("d", "DESCRIBE VIEW totals"), "generation: 2", "table=orders", "counting: exact")

	var expired kadm.Offsets
	expired.AddOffset(topic, 0, 10, -1)
	_, err = kadm.NewClient(producer).DeleteRecords(t.Context(), expired)
	nodes.NoError(t, err)
	w.Exec("d", "CREATE VIEW later AS SELECT * FROM orders")
	w.AwaitResponse("d", "DESCRIBE VIEW later", "before offset 10 were deleted [sql.history]")
}
