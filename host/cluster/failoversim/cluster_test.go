// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/cluster/clustertest"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state/transfertest"
)

var shardID = ident.ShardID{Domain: nodetest.Domain}

// cluster is everything outside the processes.
type cluster struct {
	*clustertest.Cluster
	t       *testing.T
	checker *checker
	bank    *bank                // nil unless the domain has the views instead of the pipeline
	ledger  *transfertest.Ledger // has transfers only beside the pipeline

	// The remaining fields are guarded by mu.
	mu        clustertest.Monitor
	processes [clustertest.MaxNodes + 1]*process // the newest process of each node, which may be dead
	faults    [clustertest.MaxNodes + 1]nodeFaults
}

// nodeFaults are the active faults of one node, beside those of clustertest.
type nodeFaults struct {
	sinkHangs   bool // closing the sink fails and leaves it writing until its lease expires
	slowCatchUp bool // its new replicas confirm writes, but do not become complete
}

// definer returns the definitions of an empty domain.
type definer func(*testing.T, *registry.Domain) *registry.MutateModels

func definePipeline(t *testing.T, domain *registry.Domain) *registry.MutateModels {
	define := &registry.MutateModels{Domain: domain.Name, Base: domain.Model}
	for _, d := range nodetest.Definitions(t, pipeline) {
		key := registry.Key{Kind: d.DefKind(), Name: d.DefName()}
		define.Puts = append(define.Puts, registry.Put{Key: key, Text: print.Statement(d), Grammar: 1})
	}
	return define
}

// newCluster returns a cluster with a stopped domain and no processes.
func newCluster(t *testing.T, seed uint64, voters, workers int, define definer) *cluster {
	c := &cluster{t: t, checker: newChecker(), ledger: transfertest.NewLedger(shardID.Domain)}
	c.Cluster = clustertest.New(t, clustertest.Config{
		Seed: seed, Voters: voters, Workers: workers, Name: "c", Trace: c.checker.trace, Committed: c.checker.committed,
	})
	owner := c.Nodes[voters%len(c.Nodes)] // the first worker, or else n1
	c.MustCommit(&registry.SetFailback{Delay: 2 * time.Second})
	c.MustCommit(&registry.CreateDomain{
		Name: shardID.Domain, Text: "D", Grammar: 1, Pace: registry.Unpaced, Placement: registry.PlacementNeutral,
		Owner: owner,
	})
	c.MustCommit(define(t, c.shard().Domain))
	return c
}

func (c *cluster) process(id ident.Node) *process {
	return clustertest.Locked(&c.mu, func() *process { return c.processes[id] })
}

func (c *cluster) shard() registry.Shard {
	sh, _ := c.State().Shard(shardID)
	return sh
}
