// SPDX-License-Identifier: Apache-2.0

package memaccount

import (
	"cmp"
	"context"
	"math"
	"slices"
)

// An Account counts the bytes that a session, or a part of one, holds. It is safe for concurrent use.
//
// Reserve before allocating, and release when the memory is garbage:
//
//	statement := session.Open()
//	defer statement.Close()
//	if err := statement.Reserve(ctx, int64(len(text))*treeBytesPerByte); err != nil {
//		return err
//	}
//
// A nil Account is valid. It grants everything, and counts nothing. So does a closed one.
type Account struct {
	node    *Node
	parent  *Account // nil for a session
	session *session
	// serial orders accounts by age.
	serial uint64

	// The node's lock guards the other fields.
	children map[*Account]struct{}
	// own is what was reserved on this account, and held includes its children.
	own, held int64
	closed    bool
	// refused is set once TryReserve has failed.
	refused bool
	// waits is used only if this is the account of a statement; see statement.
	waits waitHistory
}

// A session has what all accounts of one client share.
type session struct {
	account  *Account
	client   Client
	database *database
	// statements has those that Describe has named.
	statements []*runningStatement
	// administrator means that the session gets memory without waiting while it is small.
	administrator bool
	// waiting counts its entries in the queue.
	waiting int
	// refused counts its open accounts for which TryReserve has failed.
	refused int
	// cancelled means that Guard has cancelled it since it last grew. It may be idle, so Guard tries another.
	cancelled bool
}

// A runningStatement is one of several that a session may have at once.
type runningStatement struct {
	account *Account
	client  Client
}

// owner returns the client of the session's largest statement, preferring one that can be cancelled. Without
// statements it returns that of the session.
func (s *session) owner() Client {
	if len(s.statements) == 0 {
		return s.client
	}
	return slices.MinFunc(s.statements, func(a, b *runningStatement) int {
		cancellableFirst := trueFirst(a.client.Cancel != nil, b.client.Cancel != nil)
		return cmp.Or(cancellableFirst, cmp.Compare(b.account.held, a.account.held))
	}).client
}

type contextKey struct{}

// NewContext returns a context that carries the account of a statement.
func NewContext(ctx context.Context, a *Account) context.Context {
	return context.WithValue(ctx, contextKey{}, a)
}

// FromContext returns the account of NewContext, or nil.
func FromContext(ctx context.Context) *Account {
	a, _ := ctx.Value(contextKey{}).(*Account)
	return a
}

type beforeWaitKey struct{}

// WithBeforeWait returns a context in which Reserve calls f before it waits, and fails if f does. Work that no client
// waits for yet can block in f, so that it does not take a place in the queue.
func WithBeforeWait(ctx context.Context, f func(context.Context) error) context.Context {
	return context.WithValue(ctx, beforeWaitKey{}, f)
}

// Open returns an empty account below a. Closing a closes it too.
func (a *Account) Open() *Account {
	if a == nil {
		return nil
	}
	n := a.node
	n.mu.Lock()
	defer n.mu.Unlock()
	n.opened++
	child := &Account{node: n, parent: a, session: a.session, serial: n.opened, closed: a.closed}
	if a.closed {
		return child
	}
	if a.children == nil {
		a.children = map[*Account]struct{}{}
	}
	a.children[child] = struct{}{}
	return child
}

// Session returns the account of the session to which a belongs. What outlives a statement, such as a
// transaction or a cursor, opens its account there.
func (a *Account) Session() *Account {
	if a == nil {
		return nil
	}
	return a.session.account
}

// statement returns the account directly below the session to which a belongs, or a if that is the session.
func (a *Account) statement() *Account {
	for a.parent != nil && a.parent.parent != nil {
		a = a.parent
	}
	return a
}

// Reserve adds bytes to the account, and waits for them if necessary. It fails with fault.QueryMemory if they
// can never fit, if the wait takes too long, or if an older statement needs what the account holds. It also
// fails with the cause of ctx. After an error the caller must release what it holds.
func (a *Account) Reserve(ctx context.Context, bytes int64) error {
	if a == nil || bytes <= 0 {
		return nil
	}
	if beforeWait, ok := ctx.Value(beforeWaitKey{}).(func(context.Context) error); ok {
		if a.TryReserve(bytes) {
			return nil
		}
		if err := beforeWait(ctx); err != nil {
			return err
		}
	}
	return a.node.reserve(ctx, a, bytes)
}

// TryReserve adds bytes to the account if that is possible at once, and without delaying a waiter. A caller
// that can spill tries this first, spills if it fails, and only then calls Reserve.
func (a *Account) TryReserve(bytes int64) bool {
	if a == nil || bytes <= 0 {
		return true
	}
	a.node.mu.Lock()
	defer a.node.mu.Unlock()
	queued := len(a.node.waiters) > 0
	yields := queued && a.session.account.held+bytes > SmallBytes && !a.closed // even with the overdraft
	if !yields && a.node.admit(a, bytes, queued) {
		return true
	}
	if !a.refused {
		a.refused = true
		a.session.refused++
	}
	return false
}

// Constrained reports whether TryReserve has failed for an account of the session that is still open. Its work
// should then do without large buffers, even if they are granted, because it may have to wait while it holds them.
func (a *Account) Constrained() bool {
	if a == nil {
		return false
	}
	a.node.mu.Lock()
	defer a.node.mu.Unlock()
	return a.session.refused > 0
}

// TryCharge adds bytes ahead of all waiters, unless that takes the last tier from small sessions. It is for a
// backlog that can neither wait nor spill, and is discarded if this fails.
func (a *Account) TryCharge(bytes int64) bool {
	if a == nil || bytes <= 0 {
		return true
	}
	n := a.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.shortfall(a, bytes, n.capacity()) > 0 {
		return n.admit(a, bytes, true)
	}
	a.add(bytes)
	return true
}

// TryReserveSpare is TryReserve for memory that the caller could do without, but may then hold while its client
// is idle. It never takes the overdraft, and fails once other sessions hold a quarter of the capacity.
func (a *Account) TryReserveSpare(bytes int64) bool {
	if a == nil || bytes <= 0 {
		return true
	}
	n := a.node
	n.mu.Lock()
	defer n.mu.Unlock()
	capacity := n.capacity()
	spare := len(n.waiters) == 0 && n.held-a.session.account.held <= capacity/4 && n.held+bytes <= capacity/2
	if spare {
		a.add(bytes)
	}
	return spare || a.closed
}

// Charge adds bytes whether they fit or not. It is for memory that is already allocated and cannot be given
// up, or that moves here from another account. Something else must bound it.
func (a *Account) Charge(bytes int64) {
	if a == nil || bytes <= 0 {
		return
	}
	a.node.mu.Lock()
	defer a.node.mu.Unlock()
	a.add(bytes)
}

// Release returns bytes, but no more than were added to this account.
func (a *Account) Release(bytes int64) {
	if a == nil || bytes <= 0 {
		return
	}
	a.node.mu.Lock()
	defer a.node.mu.Unlock()
	heldBefore := a.session.account.held
	a.add(-min(bytes, a.own))
	a.node.released(a.session, heldBefore)
}

// Resize reserves or releases so that the account itself holds a number of bytes. It fails like Reserve.
// It must not run concurrently with other changes of this account.
func (a *Account) Resize(ctx context.Context, bytes int64) error {
	if a == nil {
		return nil
	}
	a.node.mu.Lock()
	added := bytes - a.own
	a.node.mu.Unlock()
	if added < 0 {
		a.Release(-added)
		return nil
	}
	return a.Reserve(ctx, added)
}

// Close releases all that the account and those below it hold. It may be called again.
func (a *Account) Close() {
	if a == nil {
		return
	}
	n := a.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if a.closed {
		return
	}
	heldBefore := a.session.account.held
	a.close()
	if a.parent == nil {
		delete(n.sessions, a)
		n.leave(a.session.database)
	}
	n.released(a.session, heldBefore)
}

func (a *Account) close() {
	for child := range a.children {
		child.close()
	}
	a.add(-a.own)
	a.closed = true
	if a.refused {
		a.session.refused--
	}
	if a.parent != nil {
		delete(a.parent.children, a)
	}
}

// add changes the balance of the account and of all above it.
func (a *Account) add(bytes int64) {
	if a.closed || bytes == 0 {
		return
	}
	a.own += bytes
	if bytes > 0 {
		a.session.cancelled = false
	}
	a.session.book(-1)
	for above := a; above != nil; above = above.parent {
		above.held += bytes
	}
	a.session.book(+1)
	a.node.held += bytes
}

// book adds the session's balance to the sums of its database, or subtracts it if sign is -1.
func (s *session) book(sign int64) {
	held := s.account.held
	s.database.held += sign * held
	if held <= SmallBytes {
		s.database.smallHeld += sign * held
	}
}

// Held returns the bytes of the account and of those below it.
func (a *Account) Held() int64 {
	if a == nil {
		return 0
	}
	a.node.mu.Lock()
	defer a.node.mu.Unlock()
	return a.held
}

// Limit returns the most bytes that a session can hold, on an otherwise idle node.
func (a *Account) Limit() int64 {
	if a == nil {
		return math.MaxInt64
	}
	return databaseLimit(a.node.maxCapacity())
}

// Waiting reports whether a reservation of the account's session is in the queue.
func (a *Account) Waiting() bool {
	if a == nil {
		return false
	}
	a.node.mu.Lock()
	defer a.node.mu.Unlock()
	return a.session.waiting > 0
}

// SetDatabase moves the account's session, with all that it holds, to a database.
func (a *Account) SetDatabase(name string) {
	if a == nil {
		return
	}
	n, s := a.node, a.session
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.account.closed || s.database.name == name {
		return
	}
	s.book(-1)
	n.leave(s.database)
	s.database = n.join(name)
	s.book(+1)
}

// Describe names the statement to which a belongs until end is called. It is for a native connection, which has no
// process ID of its own, but one for each of its statements. Those may overlap.
func (a *Account) Describe(client Client) (end func()) {
	if a == nil {
		return func() {}
	}
	n, s := a.node, a.session
	statement := &runningStatement{account: a.statement(), client: client}
	n.mu.Lock()
	defer n.mu.Unlock()
	s.client.User = client.User
	s.statements = append(s.statements, statement)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		s.statements = slices.DeleteFunc(s.statements, func(other *runningStatement) bool { return other == statement })
		s.cancelled = false
	}
}

// SetAdministrator lets the account's session run small statements however full the node is, so that an
// administrator can find and cancel the large ones.
func (a *Account) SetAdministrator(administrator bool) {
	if a == nil {
		return
	}
	a.node.mu.Lock()
	defer a.node.mu.Unlock()
	a.session.administrator = administrator
}
