// SPDX-License-Identifier: Apache-2.0

package database

import (
	"context"
	"fmt"
	"math"
	"sync"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// Pools holds the pools that several sinks may share. C is a connection.
type Pools[C any] struct {
	// Disconnect closes a connection.
	Disconnect func(C)

	mu     sync.Mutex // also guards the users and idle connections of each pool
	shared map[string]*Pool[C]
}

// Pool lends a connection for one transaction. Transactions leave no state in their session, so
// any sink of the client can use any connection.
//
// A sink connects only while it holds a slot and no connection is idle, and it returns its
// connection before its slot. There are therefore never more connections than slots.
type Pool[C any] struct {
	all   *Pools[C]
	name  string
	slots chan struct{}
	users int
	idle  []C
}

// Join returns the pool of a sink, which must call Leave. Without POOL SIZE, it is the only user.
func (all *Pools[C]) Join(limit sdk.Pool) *Pool[C] {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.shared == nil {
		all.shared = map[string]*Pool[C]{}
	}
	p := all.shared[limit.Name]
	if p == nil {
		p = &Pool[C]{all: all, name: limit.Name, slots: make(chan struct{}, min(max(limit.Max, 1), math.MaxInt32))}
		if limit.Name != "" {
			all.shared[limit.Name] = p
		}
	}
	p.users++
	return p
}

// Leave closes the idle connections that the remaining users cannot need.
func (p *Pool[C]) Leave() {
	p.all.mu.Lock()
	p.users--
	if p.users == 0 {
		delete(p.all.shared, p.name)
	}
	surplus := max(len(p.idle)-p.users, 0)
	spare := p.idle[:surplus]
	p.idle = p.idle[surplus:]
	p.all.mu.Unlock()
	for _, conn := range spare {
		p.all.Disconnect(conn)
	}
}

// Reserve waits for a slot. Waiters get theirs in order of arrival.
func (p *Pool[C]) Reserve(ctx context.Context) error {
	select {
	case p.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("other emitters use all %d connections of POOL SIZE MAX", cap(p.slots))
	}
}

// TryReserve takes a slot if one is free, and reports whether it did.
func (p *Pool[C]) TryReserve() bool {
	select {
	case p.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

// Use calls f with a connection and then frees the slot, which the caller must have reserved. If f
// fails, the connection is discarded.
func (p *Pool[C]) Use(ctx context.Context, connect func(context.Context) (C, error), f func(C) error) error {
	conn, err := p.Borrow(ctx, connect)
	if err != nil {
		return err
	}
	if err := f(conn); err != nil {
		p.Discard(conn)
		return err
	}
	p.Release(conn)
	return nil
}

// Borrow returns a connection for a slot that the caller has reserved. The caller must pass it to
// Release or Discard. An error frees the slot.
func (p *Pool[C]) Borrow(ctx context.Context, connect func(context.Context) (C, error)) (C, error) {
	var conn C
	p.all.mu.Lock()
	last := len(p.idle) - 1
	if last >= 0 {
		conn, p.idle = p.idle[last], p.idle[:last]
	}
	p.all.mu.Unlock()
	if last >= 0 {
		return conn, nil
	}
	conn, err := connect(ctx)
	if err != nil {
		<-p.slots
	}
	return conn, err
}

// Release returns a connection that has no open transaction, and frees its slot.
func (p *Pool[C]) Release(conn C) {
	p.all.mu.Lock()
	p.idle = append(p.idle, conn)
	p.all.mu.Unlock()
	<-p.slots
}

// Discard closes a connection, which rolls back its transaction, and frees its slot.
func (p *Pool[C]) Discard(conn C) {
	p.all.Disconnect(conn)
	<-p.slots
}
