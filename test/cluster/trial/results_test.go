// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
)

// convergenceTimeout is how long a result may differ while the load is paused.
const convergenceTimeout = 3 * time.Minute

// unhealthy lists what an operator would have to look into.
const unhealthy = `
	SELECT name, status, detail FROM nervix.relations WHERE incomplete OR status IN ('blocked', 'failed', 'lagging');
	SELECT name, status, detail FROM nervix.sources WHERE status NOT IN ('running', 'idle');
	SELECT name, status, detail FROM nervix.sinks WHERE status <> 'running' OR pending > 0`

// checkResults pauses the load, and waits until every table, view and copy equals PostgreSQL's answer.
func (tr *trial) checkResults() {
	t := tr.t
	tr.load.pause()
	defer tr.load.resume()
	cluster, warehouse := pgclient.Connect(t, tr.url()), pgclient.Connect(t, tr.warehouse.URL)
	defer cluster.Close(t.Context())
	defer warehouse.Close(t.Context())
	rowsOf := func(conn *pgclient.Conn, name string) func() (string, error) {
		return func() (string, error) { return conn.Try("SELECT * FROM " + name) }
	}

	for _, name := range tr.mirrored {
		want := tr.exec(tr.source.URL, "TABLE "+name)
		tr.awaitRows("the mirror of "+name, want, rowsOf(cluster, "erp_"+name))
		tr.awaitRows("the copy of "+name, want, rowsOf(warehouse, name))
	}
	for _, name := range tr.relations {
		tr.awaitRows(name, tr.reference.Run("TABLE "+name), rowsOf(cluster, name))
	}
	tr.awaitRows("the PostgreSQL sink", tr.reference.Run("TABLE sales_0"), rowsOf(warehouse, "sales"))
	balances := tr.reference.Run("TABLE balances")
	tr.awaitRows("the Kafka sink", balances, tr.readBalancesTopic)
	tr.awaitRows("the subscriber", balances, func() (string, error) {
		return string(nodes.ReadFile(t, tr.subscriberFile)), nil
	})
	if tr.Nodes[0].Command == nil { // the previous release has no system relations
		tr.awaitRows("the list of unhealthy objects", "", func() (string, error) { return cluster.Try(unhealthy) })
	}
}

// awaitRows waits until read returns the lines of want, in any order.
func (tr *trial) awaitRows(what, want string, read func() (string, error)) {
	tr.t.Helper()
	sorted := func(rows string) []string { return slices.Sorted(strings.SplitSeq(strings.TrimSpace(rows), "\n")) }
	for began := time.Now(); ; time.Sleep(time.Second + time.Since(began)/4) {
		got, err := read()
		if err == nil && slices.Equal(sorted(got), sorted(want)) {
			return
		}
		if time.Since(began) > convergenceTimeout/10 {
			tr.t.Logf("still waiting for %s (error: %v)", what, err)
		}
		if tr.t.Failed() || time.Since(began) > convergenceTimeout {
			tr.t.Errorf("%s differs (error: %v; -want +got):\n%.3000s", what, err, cmp.Diff(sorted(want), sorted(got)))
			tr.t.Fatalf("unhealthy objects:\n%s", tr.exec(tr.url(), unhealthy))
		}
	}
}

// readBalancesTopic returns the last row of each key in the topic, which has one partition.
func (tr *trial) readBalancesTopic() (string, error) {
	ctx, cancel := context.WithTimeout(tr.t.Context(), time.Minute)
	defer cancel()
	consumer := nodes.Must(kgo.NewClient(kgo.SeedBrokers(tr.kafka.Addr), kgo.ConsumeTopics("balances")))
	defer consumer.Close()
	rows := map[string]string{}
	for next, end := int64(0), int64(1); next < end; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return "", err
		}
		fetches.EachPartition(func(p kgo.FetchTopicPartition) { end = p.HighWatermark })
		for _, record := range fetches.Records() {
			var row struct{ Branch, Cents int64 }
			nodes.NoError(tr.t, json.Unmarshal(record.Value, &row)) // no branch is ever deleted
			rows[string(record.Key)] = fmt.Sprintf("%d|%d", row.Branch, row.Cents)
			next = record.Offset + 1
		}
	}
	return strings.Join(slices.Collect(maps.Values(rows)), "\n"), nil
}
