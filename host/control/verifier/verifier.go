// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Engine reads the tables of a cluster, whichever nodes own them.
type Engine interface {
	Graph(*registry.Domain) (*model.Graph, error)
	QueryStore() query.Store
	// Delivered reports whether the emitters of a table have acknowledged its rows up to an epoch.
	Delivered(ctx context.Context, d *registry.Domain, table ident.Ref, last epoch.Number) (bool, error)
}

// Connectors reaches sources and targets from this node.
type Connectors interface {
	connector.Sinks
	Checksum(
		ctx context.Context, domain ident.Domain, kind string, client, options map[string]string,
		scan descriptor.ChecksumScan,
	) (descriptor.ChecksumPage, error)
}

// Node is what a verifier needs of the node on which it runs.
type Node struct {
	Engine     Engine
	Connectors Connectors
}

// Control is what a verifier needs of the leader.
type Control interface {
	State() *registry.State
	// Status decodes the JSON of DESCRIBE for an operator.
	Status(ctx context.Context, operator ident.Ref, status any) error
	UpdateMarks(*registry.UpdateMarks) error
	// Resnapshot has the source of a mirror's table read all rows again, as a change by user.
	Resnapshot(ctx context.Context, user ident.Name, mirror ident.Ref, table ident.Name) error
}

// A Verifier verifies the mirrors of a cluster for one term of a leader. It is safe for concurrent use.
type Verifier struct {
	Node
	control Control
	// began is the revision at which the term began.
	began ident.Revision

	mu     sync.Mutex
	tables map[ident.Ref]*tableState
}

// tableState is what a Verifier remembers about one table.
type tableState struct {
	// lock has a token while the table is being verified.
	lock chan struct{}
	// urgent counts the foreground calls that hold or await the lock. Without any, reads are throttled.
	urgent atomic.Int32
	// scans counts the running calls of readAll. progress grows whenever the holder of the lock has
	// read rows, or has seen the emitter deliver some. An Inspection watches both.
	scans    atomic.Int32
	progress atomic.Uint64
	// markedSkipped means that this term has marked the table as skipped. A user may have acknowledged that since.
	markedSkipped atomic.Bool
	// The fields below need the lock. swappedID is that of the last replacement that is known to be done.
	target    targetState
	oldCopy   oldCopy
	swappedID string
}

// New returns a verifier. It starts no goroutine.
func New(node Node, control Control) *Verifier {
	return &Verifier{Node: node, control: control, began: control.State().Revision, tables: map[ident.Ref]*tableState{}}
}

// Options are the settings of a verification.
type Options struct {
	// Repair makes the stored table and the target equal to the source, as a change by User.
	Repair bool
	User   ident.Name
	// Background limits the load on the source and the target.
	Background bool
	// newCopy selects the copy that is being filled. Otherwise such a table is not compared.
	newCopy bool
	// destination, if not empty, is the only table.destination that may be repaired.
	destination string
}

// Result is the outcome for one table. Its JSON is part of the response to VERIFY MIRROR.
type Result struct {
	// Name is the name in the domain, and Table that in the source.
	Name  ident.Name `json:"name"`
	Table string     `json:"table"`
	// Counts is from before any repair. It is nil if the table cannot be compared.
	*Counts
	// Reason explains that, or says what still differs. It is empty if the table is equal now.
	Reason string `json:"reason,omitempty"`
	// usable means that a repair has finished, and that the target has most of the rows.
	usable bool
}

const (
	// concurrentTables is the number of tables that a statement verifies at a time.
	concurrentTables = 4
	// maxFailures is the number of tables that may fail in a row, as all do if a server is down.
	maxFailures = 2 * concurrentTables
	// maxAttempts bounds how often the work on a table begins, if changes of the domain interrupt it.
	maxAttempts = 8
)

const unreadableSource = "the connector of its source computes no checksums"

// Tables returns the tables of a mirror in a running domain.
func (v *Verifier) Tables(mirror ident.Ref) (tables []ident.Ref, _ error) {
	_, graph, err := v.runningDomain(mirror.Domain)
	if err != nil {
		return nil, err
	}
	for _, def := range mirrors.Tables(graph.Catalog(), mirror.Name) {
		tables = append(tables, graph.Catalog().Ref(def))
	}
	return tables, nil
}

// VerifyAll calls Verify for some tables, and reports the error of one as its Result.Reason.
// It fails if all tables do, or maxFailures in a row.
func (v *Verifier) VerifyAll(ctx context.Context, tables []ident.Ref, o Options) ([]Result, error) {
	results := make([]Result, len(tables))
	var next, failures atomic.Int64
	work := func(ctx context.Context) (err error) {
		for i := int(next.Add(1)) - 1; i < len(tables); i = int(next.Add(1)) - 1 {
			results[i], err = v.Verify(ctx, tables[i], o)
			if err == nil {
				failures.Store(0)
				continue
			}
			inRow := int(failures.Add(1))
			if inRow >= min(len(tables), maxFailures) || results[i].Name == "" || ctx.Err() != nil {
				return err
			}
			results[i].Reason = err.Error()
		}
		return nil
	}
	err := runAll(ctx, slices.Repeat([]task{work}, concurrentTables)...)
	return results, err
}

// Verify compares all sides of a table, and marks those that differ. It waits for a running snapshot.
func (v *Verifier) Verify(ctx context.Context, ref ident.Ref, o Options) (result Result, _ error) {
	resnapshotted, comparedSource := false, false
	err := v.withTable(ctx, ref, o.Background, func(t *table) error {
		result.Name, result.Table = ref.Name, mirrors.SourceTableName(*t.def.Inferred)
		comparedSource = t.canReadSource
		switch {
		case !t.canReadSource && t.emitter == nil:
			return suspendedError(unreadableSource)
		case t.emitter != nil && !t.canReadTarget():
			return suspendedError("the connector of its target computes no checksums")
		case t.replacement().Filling() && !o.newCopy:
			return suspendedError("its copy is being replaced; see DESCRIBE MIRROR")
		}
		// An automatic repair must not reach any other table.
		if o.newCopy && !t.replacement().Filling() || o.destination != "" && o.destination != t.destination() {
			return errRedefined
		}
		if !t.canReadSource { // its snapshot must be complete all the same
			if err := t.awaitSource(ctx, 0); err != nil {
				return err
			}
		}
		found, err := t.compare(ctx, t.canReadSource)
		if err != nil {
			return err
		}
		defer found.close()
		result.Counts = cmp.Or(result.Counts, &found.Counts)
		result.Reason = found.reason()
		if err := t.markDifferences(found); err != nil || !o.Repair {
			return err
		}
		// The target is repaired from the stored table, so that comes first.
		if found.stored > 0 && !resnapshotted {
			resnapshotted = true
			return cmp.Or(v.control.Resnapshot(ctx, o.User, t.mirror(), ref.Name), errRedefined)
		}
		if found.target > 0 {
			if _, err := t.repairTarget(ctx, found, true); err != nil {
				return err
			}
			found, err = t.compare(ctx, t.canReadSource)
			if err != nil {
				return err
			}
			defer found.close()
		}
		result.Reason = found.reason()
		result.usable = found.Missing == 0 || 2*found.Missing < found.Rows
		return t.clearMarks(found)
	})
	if suspended, ok := errors.AsType[suspendedError](err); ok {
		result.Reason = suspended.Error()
		return result, nil
	}
	if err == nil && !comparedSource && !o.newCopy {
		result.Reason = cmp.Or(result.Reason, "only its copy was compared, because "+unreadableSource)
	}
	return result, err
}

// withTable locks a table and calls f with its current definition. It calls f again if that fails
// because the definition has changed, or the table has restarted.
func (v *Verifier) withTable(ctx context.Context, ref ident.Ref, background bool, f func(*table) error) error {
	state := v.stateOf(ref)
	if !background {
		state.urgent.Add(1)
		defer state.urgent.Add(-1)
	}
	select {
	case state.lock <- struct{}{}:
		defer func() { <-state.lock }()
	case <-ctx.Done():
	}
	for attempt := range osclock.Ticks(ctx, 0) {
		t, err := v.resolve(ref)
		if err != nil {
			return err
		}
		t.state = state
		err = runGuarded(ctx, func(context.Context) error { return f(t) })
		if err == nil {
			return nil
		}
		interrupted := fault.Has(err, fault.QueryInterrupted) || fault.Has(err, fault.QueryBehind) || t.checkCurrent() != nil
		if !interrupted || attempt.Index+1 == maxAttempts {
			return fmt.Errorf("TABLE %s cannot be verified: %w", ref.Name, err)
		}
		attempt.Interval += pollInterval
	}
	return ctx.Err()
}

func (v *Verifier) stateOf(ref ident.Ref) *tableState {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.tables[ref] == nil {
		v.tables[ref] = &tableState{lock: make(chan struct{}, 1)}
	}
	return v.tables[ref]
}

type task = func(context.Context) error

// runAll runs tasks concurrently and waits for them. The first error cancels the others, and is returned.
func runAll(ctx context.Context, tasks ...task) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	for _, run := range tasks {
		running.Go(func() {
			if err := runGuarded(ctx, run); err != nil {
				cancel(err)
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

// runGuarded turns a panic into an error, as a query does, so that it does not stop the node.
func runGuarded(ctx context.Context, run task) (err error) {
	defer query.RecoverPanic(&err)
	return run(ctx)
}
