// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// pools holds the pools that several sinks may share.
type pools struct {
	mu     sync.Mutex // also guards the users and idle connections of each pool
	shared map[string]*pool
}

// pool lends a connection for one transaction. Transactions leave no state in their session, so
// any sink of the client can use any connection.
//
// A sink connects only while it holds a slot and no connection is idle, and it returns its
// connection before its slot. There are therefore never more connections than slots.
type pool struct {
	all   *pools
	name  string
	slots chan struct{}
	users int
	idle  []*pgconn.PgConn
}

// join returns the pool of a sink, which must call leave. Without POOL SIZE, it is the only user.
func (all *pools) join(limit sdk.Pool) *pool {
	all.mu.Lock()
	defer all.mu.Unlock()
	p := all.shared[limit.Name]
	if p == nil {
		p = &pool{all: all, name: limit.Name, slots: make(chan struct{}, min(max(limit.Max, 1), math.MaxInt32))}
		if limit.Name != "" {
			all.shared[limit.Name] = p
		}
	}
	p.users++
	return p
}

// leave closes the idle connections that the remaining users cannot need.
func (p *pool) leave() {
	p.all.mu.Lock()
	if p.users--; p.users == 0 {
		delete(p.all.shared, p.name)
	}
	surplus := max(len(p.idle)-p.users, 0)
	spare := p.idle[:surplus]
	p.idle = p.idle[surplus:]
	p.all.mu.Unlock()
	for _, conn := range spare {
		disconnect(conn)
	}
}

// reserve waits for a slot. Waiters get theirs in order of arrival.
func (p *pool) reserve(ctx context.Context) error {
	select {
	case p.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("other emitters use all %d connections of POOL SIZE MAX", cap(p.slots))
	}
}

// tryReserve takes a slot if one is free, and reports whether it did.
func (p *pool) tryReserve() bool {
	select {
	case p.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

// use calls f with a connection and then frees the slot, which the caller must have reserved. If f
// fails, the connection is discarded.
func (p *pool) use(ctx context.Context, config *pgconn.Config, f func(*pgconn.PgConn) error) error {
	conn, err := p.borrow(ctx, config)
	if err != nil {
		return err
	}
	if err := f(conn); err != nil {
		p.discard(conn)
		return err
	}
	p.release(conn)
	return nil
}

// borrow returns a connection for a slot that the caller has reserved. The caller must pass it to
// release or discard. An error frees the slot.
func (p *pool) borrow(ctx context.Context, config *pgconn.Config) (*pgconn.PgConn, error) {
	var conn *pgconn.PgConn
	p.all.mu.Lock()
	if last := len(p.idle) - 1; last >= 0 {
		conn, p.idle = p.idle[last], p.idle[:last]
	}
	p.all.mu.Unlock()
	if conn != nil {
		return conn, nil
	}
	ctx, cancel := osclock.WithTimeout(ctx, openTimeout)
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		<-p.slots
	}
	return conn, err
}

// release returns a connection that has no open transaction, and frees its slot.
func (p *pool) release(conn *pgconn.PgConn) {
	p.all.mu.Lock()
	p.idle = append(p.idle, conn)
	p.all.mu.Unlock()
	<-p.slots
}

// discard closes a connection, which rolls back its transaction, and frees its slot.
func (p *pool) discard(conn *pgconn.PgConn) {
	disconnect(conn)
	<-p.slots
}

func disconnect(conn *pgconn.PgConn) {
	ctx, cancel := osclock.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	_ = conn.Close(ctx) // everything delivered is committed
	select {
	case <-conn.CleanupDone(): // the driver cancels an interrupted statement in the background
	case <-ctx.Done():
	}
}
