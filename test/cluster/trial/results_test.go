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
	SELECT name, status, detail FROM nervix.sinks WHERE incomplete OR status <> 'running' OR pending > 0`

// checkResults pauses the load, and waits until every table, view and copy equals PostgreSQL's answer.
func (tr *trial) checkResults() {
	t := tr.t
	tr.load.pause()
	defer tr.load.resume()
	conns := map[string]*pgclient.Conn{"warehouse": pgclient.Connect(t, tr.warehouse.URL)}
	for _, database := range databases {
		conns[database] = pgclient.Connect(t, tr.engineerURL(database))
	}
	for _, conn := range conns {
		defer conn.Close(t.Context())
	}
	rowsOf := func(database, name string) func() (string, error) {
		return func() (string, error) { return conns[database].Try("SELECT * FROM " + name) }
	}

	for _, name := range tr.mirrored {
		want := fixedRows(tr.exec(tr.source.URL, "TABLE "+name))
		tr.awaitRows("the mirror of "+name, want, rowsOf("supply", "erp_"+name))
		tr.awaitRows("the copy of "+name, want, rowsOf("warehouse", name))
	}
	for _, database := range databases {
		for _, name := range tr.relations[database] {
			tr.awaitRows(name+" in "+database, tr.referenceRows(name), rowsOf(database, name))
		}
	}
	tr.awaitRows("the PostgreSQL sink", tr.referenceRows("sales_0"), rowsOf("warehouse", "sales"))
	tr.awaitRows("the Kafka sink", tr.referenceRows("balances"), tr.readBalancesTopic)
	tr.awaitRows("the subscriber", tr.referenceRows("balances"), func() (string, error) {
		return string(nodes.ReadFile(t, tr.subscriberFile)), nil
	})
	if !tr.upgraded {
		return
	}
	tr.awaitRows("the copy of reviews", tr.referenceRows("crm_reviews"), rowsOf("warehouse", "reviews"))
	for _, database := range databases {
		tr.awaitRows("the list of unhealthy objects in "+database, fixedRows(""), func() (string, error) {
			return conns[database].Try(unhealthy)
		})
	}
}

// referenceRows returns a function that reads a relation of the reference. It first deletes the payments
// that have expired, since the cluster does so even while the load is paused.
func (tr *trial) referenceRows(name string) func() string {
	return func() string {
		if tr.upgraded {
			tr.reference.Run("DELETE FROM payments WHERE paid_at < now() - " + retention)
		}
		return tr.reference.Run("TABLE " + name)
	}
}

func fixedRows(rows string) func() string { return func() string { return rows } }

// awaitRows waits until read returns the expected lines, in any order.
func (tr *trial) awaitRows(what string, expected func() string, read func() (string, error)) {
	tr.t.Helper()
	sorted := func(rows string) []string { return slices.Sorted(strings.SplitSeq(strings.TrimSpace(rows), "\n")) }
	for began := time.Now(); ; time.Sleep(time.Second + time.Since(began)/4) {
		want := expected()
		got, err := read()
		if err == nil && slices.Equal(sorted(got), sorted(want)) {
			return
		}
		if time.Since(began) > convergenceTimeout/10 {
			tr.t.Logf("still waiting for %s (error: %v): %.200q", what, err, got)
		}
		if tr.t.Failed() || time.Since(began) > convergenceTimeout {
			tr.t.Errorf("%s differs (error: %v; -want +got):\n%.3000s", what, err, cmp.Diff(sorted(want), sorted(got)))
			for _, database := range databases {
				tr.t.Logf("unhealthy objects in %s:\n%s", database, tr.exec(tr.adminURL(database), unhealthy))
			}
			tr.t.FailNow()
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
