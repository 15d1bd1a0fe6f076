// SPDX-License-Identifier: Apache-2.0

package member

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/dragon"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/members"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/datadir"
)

// Retired is the error of a folder whose node may not take part in its cluster. why goes on from "the data folder".
func Retired(folder string, n ident.Node, why string) error {
	kept, _ := datadir.ReadAddresses(folder)
	return fault.New(fault.ClusterRetired, "nervixd", ident.Ref{},
		"data directory "+folder+" "+why+". "+members.Rejoin(n, cmp.Or(kept.Link, "HOST:PORT")), nil)
}

// ReformOptions are the settings of Reform.
type ReformOptions struct {
	Log *slog.Logger
	// Proceed gets the domains of which the node has no complete copy, before anything is changed. If it
	// returns false, Reform changes nothing and returns zeros.
	Proceed func(lacking []ident.Domain) bool
}

// Reform makes the node of a data directory that is not in use a cluster of one, and returns the last revision
// that it had. All other nodes are dropped. After an interrupted reform, the node refuses to start until it is
// reformed again.
func Reform(ctx context.Context, folder string, o ReformOptions) (self ident.Node, last ident.Revision, err error) {
	if !datadir.HasNode(folder) {
		return 0, 0, fault.New(fault.DaemonForeign, "reform", ident.Ref{}, folder+" is not the data directory of a node", nil)
	}
	dir, err := datadir.Open(folder, osclock.UTC())
	if err != nil {
		return 0, 0, err
	}
	defer dir.Close()
	if lost := dir.Lost("raft", "state", "formed"); lost != nil {
		return 0, 0, fault.New(fault.DaemonDamaged, "reform", ident.Ref{},
			fmt.Sprintf("data directory %s lacks %s; reform another node", dir.Path(), strings.Join(lost, ", ")), nil)
	}
	identity := dir.Identity()
	raft, err := dragon.Open(dragon.Config{
		Dir: filepath.Join(dir.Path(), "raft"), Cluster: identity.Cluster.String(), Node: identity.Node, Logger: o.Log,
	})
	if err != nil {
		return 0, 0, err
	}
	defer raft.Close()
	known, err := raft.Replayed(ctx)
	if err != nil {
		return 0, 0, err
	}
	if !o.Proceed(domainsHeldElsewhere(known, identity.Node)) {
		return 0, 0, nil
	}
	if err := dir.Retire("was left by a `nervixd reform` that did not finish; run it again"); err != nil {
		return 0, 0, err
	}
	if last, err = raft.Reform(ctx); err != nil {
		return 0, 0, err
	}
	if err := dir.SetFormed(raft.State().Revision); err != nil {
		return 0, 0, err
	}
	if domains := domainsHeldElsewhere(raft.State(), identity.Node); len(domains) > 0 {
		o.Log.Warn("this node lacks state of some domains, and starting it resets that state; "+
			"to avoid this, restore a backup or reform a node that has the state instead", "domains", domains)
	}
	return identity.Node, last, dir.Reinstate()
}

// domainsHeldElsewhere returns, in order, the domains with a shard of which a node has no complete
// copy. For a voter in a cluster with workers, that is most of them.
func domainsHeldElsewhere(s *registry.State, node ident.Node) (domains []ident.Domain) {
	for shard := range s.Shards() {
		if shard.HasRun() && !slices.Contains(shard.Holders(), node) {
			domains = append(domains, shard.ID.Domain)
		}
	}
	slices.Sort(domains)
	return slices.Compact(domains)
}
