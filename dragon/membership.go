// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// changeTimeout bounds the reading or one change of the membership.
const changeTimeout = 10 * time.Second

// Members reads the committed membership of Raft, linearizably. A change names the version that it was planned on and is refused on any
// other; after an error it may or may not have happened, so read again.
func (l *Log) Members(ctx context.Context) (roles map[ident.Node]registry.Role, version uint64, err error) {
	ctx, cancel := l.reigns.Load().attempt(ctx, changeTimeout)
	defer cancel()
	m, err := l.host.SyncGetShardMembership(ctx, shardID)
	if err != nil {
		return nil, 0, fault.New(fault.ControlUnavailable, "dragon.Members", ident.Ref{}, "the membership cannot be read", err)
	}
	roles = map[ident.Node]registry.Role{}
	for id := range m.Nodes {
		roles[ident.Node(id)] = registry.Voter
	}
	for id := range m.NonVotings {
		roles[ident.Node(id)] = registry.Learner
	}
	return roles, m.ConfigChangeID, nil
}

// AddLearner has the log sent to a node, which does not vote.
func (l *Log) AddLearner(ctx context.Context, n ident.Node, version uint64) error {
	return l.change(ctx, func(ctx context.Context) error {
		return l.host.SyncRequestAddNonVoting(ctx, shardID, uint64(n), address(n), version)
	})
}

// Promote makes a learner a voter. There is no way back.
func (l *Log) Promote(ctx context.Context, n ident.Node, version uint64) error {
	return l.change(ctx, func(ctx context.Context) error {
		return l.host.SyncRequestAddReplica(ctx, shardID, uint64(n), address(n), version)
	})
}

// Remove ends a membership for ever.
func (l *Log) Remove(ctx context.Context, n ident.Node, version uint64) error {
	return l.change(ctx, func(ctx context.Context) error {
		return l.host.SyncRequestDeleteReplica(ctx, shardID, uint64(n), version)
	})
}

func (l *Log) change(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := l.reigns.Load().attempt(ctx, changeTimeout)
	defer cancel()
	if err := request(ctx); err != nil {
		return fault.New(fault.ControlUncertain, "dragon.Members", ident.Ref{}, "the membership may or may not have changed", err)
	}
	return nil
}
