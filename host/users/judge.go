// SPDX-License-Identifier: Apache-2.0

package users

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/osclock"
)

// Store finds the password hash of a user. ok is false for an unknown user; an error means that the store cannot tell now.
type Store interface {
	PasswordHash(ctx context.Context, user string) (phc string, ok bool, err error)
}

// Judge authenticates users. It implements the Authenticator of host/session/transport. Close stops its worker and waits.
type Judge struct {
	store Store
	// decoy is the hash that unknown users are compared with.
	decoy stored
	// expedited is the seal of the password that needs no turn; nil is none.
	expedited atomic.Pointer[[]byte]
	mu        struct {
		sync.Mutex
		queue
		load observe.Pool
	}
	arrived chan struct{} // wakes the worker; capacity 1
	stop    context.CancelFunc
	life    context.Context
	work    sync.WaitGroup
}

// NewJudge starts the worker.
func NewJudge(store Store) *Judge {
	j := &Judge{store: store, arrived: make(chan struct{}, 1)}
	j.decoy = stored{memory: memoryKiB, passes: passes, lanes: lanes, salt: make([]byte, saltBytes), key: make([]byte, keyBytes)}
	j.mu.queue = newQueue()
	j.life, j.stop = context.WithCancel(context.Background())
	j.work.Go(j.worker)
	return j
}

// Close stops the worker. Attempts that wait end as unavailable.
func (j *Judge) Close() {
	j.stop()
	j.work.Wait()
}

// Load describes the password checks since the start.
func (j *Judge) Load() observe.Pool {
	j.mu.Lock()
	defer j.mu.Unlock()
	load := j.mu.load
	load.Workers, load.Pending = 1, len(j.mu.waiting)+load.Running
	return load
}

func (j *Judge) worker() {
	for j.life.Err() == nil {
		now := osclock.Mono()
		j.mu.Lock()
		a, wait := j.mu.take(now)
		if a != nil {
			j.mu.load.Running = 1
			j.mu.load.Queued += max(now.Sub(a.arrived), 0)
		}
		j.mu.Unlock()
		if a == nil {
			j.rest(wait)
			continue
		}
		right := a.compare()
		j.mu.Lock()
		j.mu.judged(a.caller, right, now) // also when the client has left meanwhile
		j.mu.load.Running = 0
		j.mu.load.Completed++
		j.mu.load.Busy += osclock.Mono().Sub(now)
		j.mu.Unlock()
		a.result <- right
	}
}

// rest waits for another attempt, and at most for wait unless that is zero.
func (j *Judge) rest(wait time.Duration) {
	var due <-chan time.Time
	if wait > 0 {
		alarm := osclock.NewAlarm(wait)
		defer alarm.Stop()
		due = alarm.C()
	}
	select {
	case <-due:
	case <-j.arrived:
	case <-j.life.Done():
	}
}

// Authenticate judges user and password: nil, session.unauthenticated, or session.credentials_unavailable when they cannot be judged
// within ctx. A refusal does not tell an unknown user from a wrong password. from is the client's address, and keyed says that it showed
// the node's login key; both decide only how soon it is judged.
func (j *Judge) Authenticate(ctx context.Context, user, password string, from netip.Addr, keyed bool) error {
	if len(password) > MaxPasswordBytes {
		return refused()
	}
	phc, known, err := j.store.PasswordHash(ctx, user)
	if err != nil {
		return unavailable("users cannot be read", err)
	}
	if j.isExpedited(password, phc) && known {
		return nil
	}
	against := j.decoy
	if known {
		if against, err = parse(phc); err != nil {
			return unavailable("user "+user, err)
		}
	}
	compare := func() bool { return against.verify(password) && known }
	return j.await(ctx, &attempt{caller{account{user, keyed}, from}, compare, make(chan bool, 1), osclock.Mono()})
}

// await queues an attempt and gives its judgement.
func (j *Judge) await(ctx context.Context, a *attempt) error {
	j.mu.Lock()
	room := j.mu.add(a)
	if room {
		j.mu.load.Admitted++
	} else {
		j.mu.load.Rejected++
	}
	j.mu.Unlock()
	if !room {
		return unavailable("too many logins at once", nil)
	}
	select {
	case j.arrived <- struct{}{}:
	default:
	}
	select {
	case right := <-a.result:
		if !right {
			return refused()
		}
		return nil
	case <-ctx.Done():
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.mu.remove(a) {
			j.mu.load.Rejected++
			j.mu.load.Queued += osclock.Mono().Sub(a.arrived)
		}
		return unavailable("the login attempt was rate-limited", context.Cause(ctx))
	case <-j.life.Done():
		return unavailable("the node is shutting down", nil)
	}
}

func refused() error {
	return fault.New(fault.SessionUnauthenticated, "users.Authenticate", ident.Ref{}, "", nil)
}

func unavailable(detail string, err error) error {
	return fault.New(fault.SessionCredentialsUnavailable, "users.Authenticate", ident.Ref{}, detail, err)
}
