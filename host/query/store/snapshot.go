// SPDX-License-Identifier: Apache-2.0

package store

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
)

// ownerWait is how long a read waits for a table that is starting or failing over.
const ownerWait = 30 * time.Second

func newBackoff() osclock.Backoff {
	return osclock.Backoff{Min: 200 * time.Microsecond, Max: 100 * time.Millisecond}
}

// snapshot implements query.Snapshot. It is safe for concurrent use.
type snapshot struct {
	store       *Store
	domain      *registry.Domain
	definitions *definitions
	now         vtime.Logical

	pin      Pin
	expiry   osclock.Deadline
	released sync.Once
	// late has the results of Pin.AwaitLate by table.
	late sync.Map
	// substitutes has a substitute for some of the relations that cannot load, by their names.
	substitutes sync.Map
}

// Snapshot implements query.Store.
func (s *Store) Snapshot(
	ctx context.Context, d *registry.Domain, relations []ident.Name, options query.ReadOptions,
) (query.Snapshot, error) {
	return awaitLoadFaults(ctx, relations, func() (*snapshot, error) { return s.pinRelations(ctx, d, relations, options) })
}

// pinRelations is Snapshot without the wait for relations that cannot load.
func (s *Store) pinRelations(
	ctx context.Context, d *registry.Domain, relations []ident.Name, options query.ReadOptions,
) (*snapshot, error) {
	defs, err := s.definitionsOf(d)
	if err != nil {
		return nil, err
	}
	if err := defs.checkDiscarded(relations...); err != nil {
		return nil, err
	}
	var tables []ident.Name
	for _, name := range relations {
		if r := defs.relation(name); r != nil && !options.Eventual {
			tables = append(tables, r.Table.Ref.Name)
		}
	}
	return s.pin(ctx, d, defs, tables, nil, options)
}

// SnapshotDomain implements query.Store.
func (s *Store) SnapshotDomain(ctx context.Context, d *registry.Domain, needed []ident.Name) (query.Snapshot, error) {
	defs, err := s.definitionsOf(d)
	if err != nil {
		return nil, err
	}
	if err := defs.checkDiscarded(needed...); err != nil {
		return nil, err
	}
	var tables, optional []ident.Name
	for _, table := range model.Plans[model.ResultTable](defs.graph) {
		tables = append(tables, table.Ref.Name)
		if !slices.Contains(needed, table.Routes[0].Relay.Ref.Name) {
			optional = append(optional, table.Ref.Name)
		}
	}
	return awaitLoadFaults(ctx, needed, func() (*snapshot, error) {
		return s.pin(ctx, d, defs, tables, optional, query.ReadOptions{})
	})
}

// checkDiscarded fails if one of some relations is a view whose state was discarded.
func (d *definitions) checkDiscarded(relations ...ident.Name) error {
	for _, name := range relations {
		if r := d.relation(name); r != nil && r.discarded {
			return query.NewError(fault.StateDiskFull,
				"VIEW "+string(name)+" has failed: "+generations.DiscardedReason, generations.DiscardedHint)
		}
	}
	return nil
}

func (s *Store) pin(
	ctx context.Context, d *registry.Domain, defs *definitions, tables, optional []ident.Name,
	options query.ReadOptions,
) (*snapshot, error) {
	if err := d.Incomplete(); err != nil { // its tables have only some of their rows
		return nil, err
	}
	pin, err := s.engine.Pin(ctx, d, tables, optional, options)
	if err != nil {
		return nil, err
	}
	return &snapshot{
		store: s, domain: d, definitions: defs, now: s.engine.Now(d.Name),
		pin: pin, expiry: osclock.After(epoch.MaxPin),
	}, nil
}

func (n *snapshot) Now() vtime.Logical { return n.now }

func (n *snapshot) Release() {
	n.released.Do(func() {
		n.pin.Release()
		for _, s := range n.substitutes.Range {
			s.(substitute).release()
		}
	})
}

func (n *snapshot) Epoch(name ident.Name) epoch.Number {
	if r := n.definitions.relation(name); r != nil {
		return n.pin.Epochs[r.Table.Ref.Name]
	}
	return 0
}

func (n *snapshot) LoadFault(name ident.Name) string { return n.reasonIn(n.pin.LoadFaults, name) }

func (n *snapshot) HeldBack(name ident.Name) string { return n.reasonIn(n.pin.HeldBack, name) }

// reasonIn returns the entry of a relation in a map whose keys are result tables.
func (n *snapshot) reasonIn(reasons map[ident.Name]string, name ident.Name) string {
	if len(reasons) == 0 {
		return ""
	}
	if r := n.definitions.relation(name); r != nil {
		return reasons[r.Table.Ref.Name]
	}
	return ""
}

func (n *snapshot) expired() bool { return len(n.pin.Epochs) > 0 && n.expiry.Left() <= 0 }

func (n *snapshot) Scan(ctx context.Context, scan query.Scan) (query.Rows, error) {
	r := n.definitions.relation(scan.Relation)
	if r == nil {
		return n.scanSource(ctx, scan)
	}
	if n.LoadFault(r.name) != "" {
		return n.scanSubstitute(ctx, r, scan)
	}
	return n.scanStored(ctx, r, scan)
}

// scanStored reads a relation at its pinned epoch, or its current rows if it has none.
func (n *snapshot) scanStored(ctx context.Context, r *relation, scan query.Scan) (query.Rows, error) {
	q, err := r.newRequest(n.domain, scan, *cmp.Or(scan.Now, &n.now))
	if err != nil {
		return nil, err
	}
	pinned, err := n.epochToRead(ctx, r)
	if err != nil {
		return nil, err
	}
	q.Epoch = cmp.Or(pinned, versioned.Current)
	rows := &scanRows{snapshot: n, relation: r.name}
	q.memory = &rows.memory
	rows.sources, err = n.store.open(ctx, &q)
	if err != nil {
		return nil, err
	}
	return rows, nil
}

func (n *snapshot) Await(ctx context.Context, name ident.Name) (err error) {
	if r := n.definitions.relation(name); r != nil {
		_, err = n.epochToRead(ctx, r)
	}
	return err
}

// epochToRead returns the epoch of a relation, or 0 if its current rows are to be read. It waits for
// one that SnapshotDomain has omitted.
func (n *snapshot) epochToRead(ctx context.Context, r *relation) (epoch.Number, error) {
	table := r.Table.Ref.Name
	if pinned, ok := n.pin.Epochs[table]; !ok || pinned != 0 {
		return pinned, nil
	}
	if pinned, ok := n.late.Load(table); ok {
		return pinned.(epoch.Number), nil
	}
	if err := n.definitions.checkDiscarded(r.name); err != nil {
		return 0, err
	}
	pinned, err := n.pin.AwaitLate(ctx, table)
	if err != nil {
		return 0, err
	}
	if pinned == 0 {
		return 0, n.failLoading(ctx, r)
	}
	n.late.Store(table, pinned)
	return pinned, nil
}

// failLoading returns the error for a relation that SnapshotDomain has omitted. It first waits until that has
// loaded, so that a retry of the transaction succeeds.
func (n *snapshot) failLoading(ctx context.Context, r *relation) error {
	later, err := n.store.pinRelations(ctx, n.domain, []ident.Name{r.name}, query.ReadOptions{BeforeRetry: true})
	if err != nil {
		return err
	}
	later.Release()
	return newError(fault.QueryInterrupted,
		"`"+string(r.name)+"` was loading or lagging when the transaction began; run the transaction again")
}

// newRequest returns a request without an epoch or subtasks.
func (r *relation) newRequest(d *registry.Domain, scan query.Scan, now vtime.Logical) (q request, err error) {
	q = request{
		Domain: d.Name, Model: d.Model, Relation: r.name, Version: r.versionIn(d), Fields: scan.Fields, Now: now.NS(),
	}
	if scan.Filter != nil {
		q.filter, q.Filter, q.arguments = scan.Filter, print.Expr(scan.Filter), scan.Arguments
	}
	q.selection, err = r.selection(scan)
	return q, err
}

// open returns a source for each owner that a request concerns. No row has been read yet, so it can wait for
// the next owner of a subtask.
func (s *Store) open(ctx context.Context, q *request) ([]source, error) {
	retry, deadline := newBackoff(), osclock.After(ownerWait)
	for {
		sources, err := s.tryOpen(ctx, q)
		if err == nil {
			return sources, nil
		}
		closeAll(sources)
		if !fault.Has(err, fault.StateNotOwner) {
			return nil, err
		}
		if deadline.Left() <= 0 {
			return nil, errInterrupted(q.Relation, "no node has loaded it (see SHOW CLUSTER STATUS)")
		}
		if err := osclock.Wait(ctx, retry.Next()); err != nil {
			return nil, err
		}
	}
}

// tryOpen returns the sources that it has opened, also with an error.
func (s *Store) tryOpen(ctx context.Context, q *request) (sources []source, _ error) {
	d := s.engine.Committed(q.Domain)
	if d != nil && q.aheadOf(d) {
		return nil, errNotReady
	}
	r, err := s.resolve(d, q.Relation, q.Version)
	if err != nil {
		return nil, err
	}
	ownerOf := func(subtask ident.Subtask) ident.Node {
		return d.OwnerOf(ident.Task{Ref: r.Table.Ref, Subtask: subtask})
	}
	for subtasks := r.subtasksFor(q); len(subtasks) > 0; {
		node, own := ownerOf(subtasks[0]), *q
		subtasks = slices.DeleteFunc(subtasks, func(subtask ident.Subtask) bool {
			if ownerOf(subtask) != node {
				return false
			}
			own.Subtasks = append(own.Subtasks, subtask)
			return true
		})
		var opened source
		if node == s.node {
			own.ownNode = true
			opened, err = s.openLocal(ctx, d, r, &own)
		} else {
			opened, err = s.openRemote(ctx, scanOperation, node, r, own)
		}
		if err != nil {
			return sources, err
		}
		sources = append(sources, opened)
	}
	return sources, nil
}

// subtasksFor returns the subtasks that can have rows for a request.
func (r *relation) subtasksFor(q *request) (subtasks []ident.Subtask) {
	if len(q.Keys) == 0 || !r.locatesKeys() {
		return ident.Subtasks(r.Table.Parallelism)
	}
	for _, key := range q.Keys {
		if subtask := ident.SubtaskOf(key.Group, r.Table.Parallelism); !slices.Contains(subtasks, subtask) {
			subtasks = append(subtasks, subtask)
		}
	}
	return subtasks
}

func closeAll(sources []source) {
	for _, s := range sources {
		s.close()
	}
}
