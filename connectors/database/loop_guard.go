// SPDX-License-Identifier: Apache-2.0

package database

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// comparisonLifetime is how long a comparison of two servers holds, for a connection and for a process.
	comparisonLifetime = 10 * time.Second
	// sourceTimeout bounds the wait for a source, and sourceRetryInterval is the pause after a failure.
	sourceTimeout, sourceRetryInterval = 5 * time.Second, time.Second
)

// A LoopGuard keeps the sink of a mirror from writing to the mirror's source, where it would overwrite
// commits with older values. CREATE MIRROR rejects such a target only if it can reach it, and an address
// can come to name another server. So the sink calls Check before each use of a connection:
//
//  1. The target may show by itself that it is not the source, as a database without the publication does.
//  2. Otherwise the source is asked who it is. If both are the same database, the sink fails.
//  3. If the source does not respond, the sink fails too, unless this process has already found that
//     the same running server is not the source.
//
// A nil *LoopGuard accepts all connections. A LoopGuard is not safe for concurrent use.
type LoopGuard struct {
	sources *Sources
	client  map[string]string // of the source
	table   string
	// accepted has the time until which each connection needs no further check.
	accepted map[any]osclock.Deadline
}

// Sources compares targets with their sources for all sinks of a process, so that the tables of a mirror
// share one login.
type Sources struct {
	// Identify connects to a source, and returns its descriptor.Catalog.Database.
	Identify func(ctx context.Context, client map[string]string) (string, error)

	comparisons sync.Map // of *comparison, by the client of the source and the identity of the target
}

// comparison is the latest result for one source and one target.
type comparison struct {
	// turn is a lock whose waiters can give up. It guards the other fields.
	turn chan struct{}
	// distinct means that the source was another database when it last responded.
	distinct bool
	// err is the failure of the last attempt to ask it.
	err     error
	expires osclock.Deadline
}

// NewGuard returns nil unless the sink belongs to a mirror between two databases of the same system.
func (s *Sources) NewGuard(r sdk.SinkRequest) *LoopGuard {
	if r.Target == nil || len(r.Target.Source.Client) == 0 {
		return nil
	}
	return &LoopGuard{
		sources: s, client: r.Target.Source.Client, table: r.Options[descriptor.TableOption],
		accepted: map[any]osclock.Deadline{},
	}
}

// Check returns an error unless conn is known to lead elsewhere than to the source. identify returns the
// descriptor.Catalog.Database of conn, or "" if the source table cannot be among its tables.
func (g *LoopGuard) Check(ctx context.Context, conn any, identify func() (string, error)) error {
	if g == nil {
		return nil
	}
	maps.DeleteFunc(g.accepted, func(_ any, until osclock.Deadline) bool { return until.Left() <= 0 })
	if _, ok := g.accepted[conn]; ok {
		return nil
	}
	target, err := identify()
	if err != nil {
		return err
	}
	if target != "" {
		distinct, err := g.sources.compare(ctx, g.client, target)
		if err != nil {
			return fmt.Errorf("the mirror does not write until its source confirms that it is another database: %v", err)
		}
		if !distinct {
			return sdk.UnusableTarget(g.table, "the mirror would write to the tables that it reads; "+
				"use a client of another database, or of a schema whose tables the mirror does not select")
		}
	}
	g.accepted[conn] = osclock.After(comparisonLifetime)
	return nil
}

// compare reports whether the source of a client is another database than target, or fails if that is unknown.
func (s *Sources) compare(ctx context.Context, client map[string]string, target string) (distinct bool, _ error) {
	entry, _ := s.comparisons.LoadOrStore(fmt.Sprint(client, target), &comparison{turn: make(chan struct{}, 1)})
	c := entry.(*comparison)
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return false, ctx.Err()
	}

	if c.expires.Left() <= 0 {
		bounded, cancel := osclock.WithTimeout(ctx, sourceTimeout)
		defer cancel()
		source, err := s.Identify(bounded, client)
		c.err, c.expires = err, osclock.After(comparisonLifetime)
		if err == nil {
			c.distinct = source != target
		} else if !c.distinct {
			c.expires = osclock.After(sourceRetryInterval)
		}
	}
	if c.distinct {
		return true, nil
	}
	return false, c.err
}
