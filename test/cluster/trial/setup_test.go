// SPDX-License-Identifier: Apache-2.0

package trial

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/test/kit/dbt"
	"github.com/nervix-go/nervix/test/kit/nodes"
	"github.com/nervix-go/nervix/test/kit/pgclient"
	"github.com/nervix-go/nervix/test/kit/servers"
)

// databases has the database of each team.
var databases = []string{"shop", "supply"}

// start sets up everything that the previous release can run, and starts the load.
func start(t *testing.T) *trial {
	previous, reference := nodes.Previous(t), servers.Postgres(t)
	tr := &trial{
		t: t, source: reference.Another(t), warehouse: reference.Another(t),
		mongo: servers.MongoDB(t), kafka: servers.Kafka(t),
		reference: pgclient.Connect(t, reference.URL), project: dbt.Open(t, "testdata/dbt"),
		relations: map[string][]string{}, mirrored: []string{"products"},
	}
	tr.reference.Run("SET TIME ZONE 'UTC'")
	producer := nodes.Must(kgo.NewClient(kgo.SeedBrokers(tr.kafka.Addr), kgo.UnknownTopicRetries(-1)))
	t.Cleanup(producer.Close)
	nodes.Must(kadm.NewClient(producer).CreateTopic(t.Context(), 3, 1, nil, "readings"))
	nodes.Must(kadm.NewClient(producer).CreateTopic(t.Context(), 1, 1, nil, "balances"))

	tr.startCluster(t.TempDir(), previous)
	tr.exec(tr.adminURL("postgres"), "CREATE DATABASE shop DIALECT postgres", "CREATE DATABASE supply")
	tr.createUsers()
	tr.createSourceTables()
	tr.createShop()
	tr.createSupply()
	tr.startSubscriber()
	tr.startLoad(producer, reference.URL)
	tr.began = time.Now()
	return tr
}

// startCluster starts three new nodes with a memory cap, and directs the load to them.
func (tr *trial) startCluster(fileRoot string, option func(number int, o *nodes.Options)) {
	options := nodes.Options{Root: fileRoot, Flags: []string{"--failure-timeout=" + failureTimeout.String()}}
	capMemory := func(_ int, o *nodes.Options) { o.MemoryCap = *capMiB << 20 }
	tr.Cluster = nodes.StartCluster(tr.t, 3, options, capMemory, option)
	var addresses []string
	for _, n := range tr.Nodes {
		addresses = append(addresses, n.Postgres)
	}
	tr.addresses.Store(&addresses)
}

// upgrade follows the manual.
func (tr *trial) upgrade() {
	for _, n := range tr.Others(nil) {
		tr.requireRunning(tr.Nodes...)
		n.Stop()
		n.Command = nil
		tr.Restart(n)
		tr.AwaitReplicas()
		tr.load.awaitProgress()
	}
	tr.exec(tr.adminURL("shop"), "REBALANCE")
}

// adoptFeatures adds what the previous release cannot run, and the remaining dbt models.
func (tr *trial) adoptFeatures() {
	tr.createRoles()
	tr.exec(tr.engineerURL("shop"), "ALTER TABLE payments SET RETENTION "+retention+" ON paid_at")
	tr.createGuestView("counted_readings", "max(days) AS n, sum(days) AS checksum") // needs each row once
	tr.mirrorMongoDB()
	tr.createModels(len(modelKinds), *modelCount)
	tr.startBackups()
	tr.upgraded = true
}
