// SPDX-License-Identifier: Apache-2.0

package memaccount

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
)

const (
	// overdraftLease is how long a session keeps the overdraft after its last reservation.
	overdraftLease = time.Second
	// recheckInterval is how often a waiter looks whether pipelines have shrunk or that lease has ended.
	recheckInterval = 250 * time.Millisecond
	// evictionDelay is how long the first waiter waits for sessions outside the queue to release memory, before
	// it takes that of other waiters instead.
	evictionDelay = 5 * time.Second
)

// Overloaded is the cause of a refusal that is due to other sessions, so that a later attempt may succeed.
const Overloaded fault.Cause = "memory_overloaded"

// A waiter is a reservation in the queue. The node's lock guards it until it is closed.
type waiter struct {
	account *Account
	bytes   int64
	// evictionTime is when its evictionDelay ends.
	evictionTime osclock.Deadline
	// done is closed when the waiter leaves the queue. err is nil if it got its bytes.
	done chan struct{}
	err  error
}

// A waitHistory adds up the waits of a statement, which reserves several times. The time for which it runs in
// between is subtracted, so that a subscription or a long COPY does not fail for waits that are long past.
type waitHistory struct {
	// expires is when the waits so far no longer count. It is valid if waited is set.
	expires osclock.Deadline
	waited  bool
}

// total returns the time that counts against the next wait.
func (h waitHistory) total() time.Duration {
	if !h.waited {
		return 0
	}
	return max(0, h.expires.Left())
}

// admit adds bytes to an account if they fit. If queued is set, other reservations go first, so only a small
// session or the one with the overdraft is served. The methods in this file require the node's lock, except
// reserve, enqueue, await and recheck.
func (n *Node) admit(a *Account, bytes int64, queued bool) bool {
	s := a.session
	wanted := s.account.held + bytes
	small := wanted <= SmallBytes
	if a.closed || wanted <= SessionAllowance || small && s.administrator {
		a.add(bytes)
		return true
	}
	capacity := n.capacity()
	free := capacity - n.held
	switch {
	case (small || !queued) && n.held+bytes <= capacity/2:
	case small && s.database.smallHeld+bytes <= free/2:
	case n.shortfall(a, bytes, capacity) > 0:
		return false
	case n.overdraft == s.account || !queued && n.overdraftIsFree():
		n.overdraft, n.overdraftEnd = s.account, osclock.After(overdraftLease)
	default:
		return false
	}
	a.add(bytes)
	return true
}

// shortfall returns by how many bytes a reservation exceeds even the overdraft.
func (n *Node) shortfall(a *Account, bytes, capacity int64) int64 {
	return max(n.held+bytes-overdraftLimit(capacity), a.session.database.held+bytes-databaseLimit(capacity))
}

func overdraftLimit(capacity int64) int64 { return capacity / 8 * 7 }
func databaseLimit(capacity int64) int64  { return capacity / 4 * 3 }

func (n *Node) overdraftIsFree() bool {
	return n.overdraft == nil || n.overdraft.session.waiting == 0 && n.overdraftEnd.Left() <= 0
}

// reserve waits until it has added bytes to an account.
func (n *Node) reserve(ctx context.Context, a *Account, bytes int64) error {
	w, err := n.enqueue(a, bytes)
	if w == nil {
		return err
	}
	return n.await(ctx, w)
}

// enqueue reserves at once, fails at once, or returns a waiter.
func (n *Node) enqueue(a *Account, bytes int64) (*waiter, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.admit(a, bytes, len(n.waiters) > 0) {
		return nil, nil
	}
	limit := databaseLimit(n.maxCapacity())
	if wanted := a.session.account.held + bytes; wanted > limit {
		n.refused++
		return nil, newError(
			fmt.Sprintf("the session needs %s of memory, and one database can hold %s on this node", size(wanted), size(limit)),
			"use a smaller statement, close cursors and prepared statements, or give the node more memory")
	}
	w := &waiter{account: a, bytes: bytes, evictionTime: osclock.After(evictionDelay), done: make(chan struct{})}
	n.waiters = append(n.waiters, w)
	a.session.waiting++
	n.dispatch()
	return w, nil
}

// await returns when w has left the queue.
func (n *Node) await(ctx context.Context, w *waiter) error {
	statement := cmp.Or(FromContext(ctx), w.account).statement()
	n.mu.Lock()
	deadline := osclock.After(n.config.MaxWait - statement.waits.total())
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		statement.waits = waitHistory{expires: osclock.After(n.config.MaxWait - deadline.Left()), waited: w.err == nil}
	}()

	recheck := osclock.NewAlarm(min(recheckInterval, n.config.MaxWait))
	defer recheck.Stop()
	for {
		select {
		case <-w.done:
			return w.err
		case <-ctx.Done():
		case <-recheck.C():
			recheck.Reset(recheckInterval)
		}
		n.recheck(ctx, w, deadline)
	}
}

// recheck fails a waiter that was cancelled or has waited too long, and serves those that fit by now.
func (n *Node) recheck(ctx context.Context, w *waiter, deadline osclock.Deadline) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case !slices.Contains(n.waiters, w):
		return
	case ctx.Err() != nil:
		n.finish(w, context.Cause(ctx))
	case deadline.Left() <= 0:
		n.refuse(w, fmt.Sprintf("the statement has waited %v for %s of memory", n.config.MaxWait, size(w.bytes)))
	case n.nextRecheck.Left() > 0: // another waiter has just done it for all
		return
	}
	n.dispatch()
}

// released passes on the memory, and perhaps the overdraft, that a session has just given up. It held
// heldBefore bytes until then.
func (n *Node) released(s *session, heldBefore int64) {
	endsOverdraft := n.overdraft == s.account && s.waiting == 0 && s.account.held <= SmallBytes
	if endsOverdraft {
		n.overdraft = nil
	}
	// Point reads do not pay for sorting a long queue. The next recheck finds the little that they free.
	matters := heldBefore > SessionAllowance || s.waiting > 0 || endsOverdraft
	if matters && len(n.waiters) > 0 {
		n.dispatch()
	}
}

// dispatch serves the waiters that fit, in the order of the queue.
func (n *Node) dispatch() {
	n.nextRecheck = osclock.After(recheckInterval / 2)
	queue := slices.SortedFunc(slices.Values(n.waiters), n.compare)
	// A waiter that does not fit holds up the later ones of its database, so that they cannot starve it.
	var first *waiter
	blocked := map[*database]bool{}
	for _, w := range queue {
		s := w.account.session
		switch {
		case n.admit(w.account, w.bytes, blocked[s.database]):
			n.finish(w, nil)
		case !n.waitsForItself(w):
			first = cmp.Or(first, w)
			blocked[s.database] = true
		case n.overdraft == s.account:
			n.overdraft = nil
		}
	}
	if first != nil && (n.overdraft == first.account.session.account || n.overdraftIsFree()) {
		n.evictFor(first)
	}
}

// waitsForItself reports whether a reservation would not fit even if all other sessions ended. It then waits
// only for pipelines to shrink, so it holds up nobody, loses the overdraft, and is the first to be evicted.
func (n *Node) waitsForItself(w *waiter) bool {
	return w.held()+w.bytes > databaseLimit(n.capacity())
}

// compare orders the queue: the session with the overdraft, then the database that holds least, then
// the large sessions, which free memory when they finish, then the oldest account.
func (n *Node) compare(a, b *waiter) int {
	rank := func(w *waiter) int64 {
		if w.account.session.account == n.overdraft {
			return -1
		}
		return w.account.session.database.held
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), largeFirst(a, b), cmp.Compare(a.account.serial, b.account.serial))
}

// held returns the bytes of the waiter's session. A statement has several accounts, such as those of its
// message, its plan and its result, and holds all of them while one waits.
func (w *waiter) held() int64 { return w.account.session.account.held }

func largeFirst(a, b *waiter) int { return trueFirst(a.held() > SmallBytes, b.held() > SmallBytes) }

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// evictFor fails the youngest waiters that hold memory, if the first waiter needs it. At first it assumes that
// the sessions outside the queue will release all they hold. Idle ones never do, so after evictionDelay it
// assumes that they will release nothing.
func (n *Node) evictFor(first *waiter) {
	d := first.account.session.database

	// Find the other waiters that hold memory, and what would be held without any further session.
	var holders []*waiter
	nodeHeld, databaseHeld := first.held(), first.held()
	counted := map[*session]bool{first.account.session: true}
	for _, w := range n.waiters {
		if counted[w.account.session] || w.held() <= SessionAllowance {
			continue
		}
		counted[w.account.session] = true
		holders = append(holders, w)
		nodeHeld += w.held()
		if w.account.session.database == d {
			databaseHeld += w.held()
		}
	}
	slices.SortFunc(holders, func(a, b *waiter) int {
		return cmp.Or(largeFirst(a, b), trueFirst(n.waitsForItself(a), n.waitsForItself(b)),
			cmp.Compare(b.account.serial, a.account.serial))
	})

	victims := n.victims(first, holders, nodeHeld, databaseHeld)
	if victims == nil && first.evictionTime.Left() <= 0 {
		victims = n.victims(first, holders, n.held, d.held)
	}
	for _, w := range victims {
		first.evictionTime = osclock.After(evictionDelay) // the victim needs time to release its memory
		n.refuse(w, fmt.Sprintf("the statement holds %s of memory that another one needs, and cannot get more",
			size(w.held())))
	}
}

// victims returns the leading holders without which the first waiter would fit, given what the node and its
// database hold. It returns nil if it fits anyway, or if failing all of them would not help.
func (n *Node) victims(first *waiter, holders []*waiter, nodeHeld, databaseHeld int64) (victims []*waiter) {
	capacity := n.capacity()
	nodeExcess := nodeHeld + first.bytes - overdraftLimit(capacity)
	databaseExcess := databaseHeld + first.bytes - databaseLimit(capacity)
	for _, w := range holders {
		sameDatabase := w.account.session.database == first.account.session.database
		if nodeExcess <= 0 && (!sameDatabase || databaseExcess <= 0) {
			continue
		}
		victims = append(victims, w)
		nodeExcess -= w.held()
		if sameDatabase {
			databaseExcess -= w.held()
		}
	}
	if nodeExcess > 0 || databaseExcess > 0 {
		return nil
	}
	return victims
}

func (n *Node) finish(w *waiter, err error) {
	n.waiters = slices.DeleteFunc(n.waiters, func(other *waiter) bool { return other == w })
	w.account.session.waiting--
	w.err = err
	close(w.done)
}

// refuse fails a waiter with a reason, followed by the sessions that hold most.
func (n *Node) refuse(w *waiter, reason string) {
	n.refused++
	message := reason + "; the largest holders are " + n.largestHolders(w.account.session)
	err := newError(message, n.remedy(w.account.session))
	n.finish(w, fault.Diagnostics{err[0].WithCause(Overloaded)})
}

// remedy returns the hint for a session that has found no memory. Ending other sessions is of little use
// if pipelines hold more than all of them.
func (n *Node) remedy(refused *session) string {
	var others int64
	for a := range n.sessions {
		if a.session != refused {
			others += a.held
		}
	}
	if n.pipelineBytes() > others {
		return "give the node more memory, or lower --state-memory, which pipelines keep filled"
	}
	return "try again later, or end the largest holders with pg_terminate_backend(pid)"
}

// largestHolders describes the three sessions that hold most. Unless reader is an administrator's session, it
// leaves out the names of other users and other databases.
func (n *Node) largestHolders(reader *session) string {
	sessions := slices.SortedFunc(maps.Keys(n.sessions), func(a, b *Account) int {
		return cmp.Or(cmp.Compare(b.held, a.held), cmp.Compare(a.serial, b.serial))
	})
	var holders []string
	for _, a := range sessions[:min(len(sessions), 3)] {
		s := a.session
		var who string
		switch {
		case s.database.name == "" && !reader.administrator: // such as an HTTP request that is still being read
			who = "in no database"
		case s.database != reader.database && !reader.administrator:
			who = "of another database"
		case s.client.User != reader.client.User && !reader.administrator:
			who = "of another user"
		default:
			who = fmt.Sprintf("of %s in %s", s.client.User, cmp.Or(s.database.name, "no database"))
		}
		holder := "a connection"
		if processID := s.owner().ProcessID; processID != 0 {
			holder = fmt.Sprint("pid ", processID)
		}
		holders = append(holders, fmt.Sprintf("%s %s (%s)", holder, who, size(a.held)))
	}
	return strings.Join(holders, ", ") + ", and pipelines (" + size(n.pipelineBytes()) + ")"
}

func newError(message, hint string) fault.Diagnostics {
	return fault.Diagnostics{{Stage: fault.StageApply, Code: fault.QueryMemory, Message: message, Hint: hint}}
}

func size(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }
