// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/engine/keyedop"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/epoch/driver"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	// commitWait is how long a commit waits for a write log that is unavailable, as during a failover,
	// and for an epoch that a fault keeps open.
	commitWait = 30 * time.Second
	// commitStepWait is how long one request waits for a paused log or for an epoch.
	commitStepWait = 2 * time.Second
	// maxCommitRetry is the longest delay between two requests.
	maxCommitRetry = 20 * time.Millisecond
	// storedPerAddedByte allows for the copies of a row in the log, its table, a pass and a merge.
	storedPerAddedByte = 4
)

var publishedRequest = peer.Request[publishedQuery, publishedAnswer]{
	Operation: peer.Operation{Name: "engine.published", Class: peer.Relay, Slots: 1024}, Timeout: 2 * commitStepWait,
}

// writeLogID identifies the write log of a domain. A table's ID and epochs mean nothing to a later log.
type writeLogID struct {
	Domain  ident.Domain
	Created ident.Revision
}

type commitQuery struct {
	Log writeLogID
	// Model is the revision of the definitions that the caller has seen.
	Model       ident.Revision
	Transaction writelog.Transaction
}

type publishedQuery struct {
	Log   writeLogID
	Epoch epoch.Number
	// Tables has the IDs of the tables that a staged transaction changes. They publish later than the
	// others, and all at once.
	Tables []string `json:",omitempty"`
}

type publishedAnswer struct {
	Published bool
	Delay     epoch.Delay `json:",omitzero"`
}

var writeLogKey = registry.Key{Kind: ident.KindExpander, Name: ast.WriteLogName}

// writeLogOf returns the zero value if d is nil or has no writable table.
func writeLogOf(d *registry.Domain) writeLogID {
	if d == nil || !d.Definitions.Has(writeLogKey) {
		return writeLogID{}
	}
	return writeLogID{Domain: d.Name, Created: d.Definitions.At(writeLogKey).Created}
}

// Commit sends a transaction to the write log of d, the revision that its first write has read. It
// works on any node, and returns once readers see the epoch of the outcome. The verdict is Accepted,
// Conflict, TableChanged, Fenced or Staged. After an error other than fault.WriteUncertain, nothing is
// committed.
func (e *Engine) Commit(ctx context.Context, d *registry.Domain, tx writelog.Transaction) (writelog.Outcome, error) {
	log := writeLogOf(d)
	outcome, err := e.sendTransaction(ctx, commitQuery{Log: log, Model: max(d.Model, tx.Model), Transaction: tx})
	if err != nil || outcome.Verdict != writelog.Accepted && outcome.Verdict != writelog.Conflict {
		return outcome, err
	}
	err = e.awaitPublished(ctx, d.Created, publishedQuery{Log: log, Epoch: outcome.Epoch, Tables: outcome.Applying})
	if err != nil && outcome.Verdict == writelog.Accepted {
		return outcome, fault.New(fault.WriteUncertain, "", domainRef(d.Name),
			"the transaction is stored, but queries do not show it yet: "+err.Error(), nil)
	}
	return outcome, err
}

// sendTransaction repeats a request for as long as the log has certainly not taken it. It fails
// with fault.LockTimeout if other statements have kept it out for Transaction.LockTimeout.
func (e *Engine) sendTransaction(ctx context.Context, q commitQuery) (writelog.Outcome, error) {
	subject := domainRef(q.Log.Domain)
	retry := osclock.Backoff{Min: time.Millisecond, Max: maxCommitRetry}
	lockTimeout := q.Transaction.LockTimeout
	lockDeadline := osclock.After(lockTimeout)
	for deadline := osclock.After(commitWait); ctx.Err() == nil; {
		d := e.committed(q.Log.Domain)
		switch {
		case d == nil || writeLogOf(d) != q.Log:
			return writelog.Outcome{Verdict: writelog.TableChanged}, nil
		case d.Status != registry.Running:
			return writelog.Outcome{}, fault.New(fault.DomainStopped, "", subject,
				"tables change only while their domain runs; START it first", nil)
		case deadline.Left() <= 0:
			return writelog.Outcome{}, fault.New(fault.QueryInterrupted, "", subject,
				"the domain takes no writes at present, so nothing was committed; "+
					"see DESCRIBE TABLE and SHOW CLUSTER STATUS", nil)
		}
		q.Model = max(q.Model, d.Model)
		node := d.OwnerOf(ident.Task{Ref: writeLogKey.In(d.Name)})
		if lockTimeout > 0 {
			q.Transaction.LockTimeout = max(lockDeadline.Left(), time.Millisecond)
		}
		outcome := e.askWriteLog(ctx, node, q)
		switch {
		case outcome.Verdict == writelog.Uncertain:
			return outcome, fault.New(fault.WriteUncertain, "", subject,
				"the commit was interrupted; the transaction applies wholly or not at all", nil)
		case outcome.Verdict == writelog.DiskFull:
			return outcome, fault.New(fault.StateDiskFull, "", subject,
				"the disk with the data directory of "+node.String()+" has too little space for the transaction, "+
					"or too few inodes, so nothing was committed; see state_bytes in nervix.relations", nil)
		case outcome.Verdict == writelog.Reserved:
			deadline = osclock.After(commitWait)
		case outcome.Verdict != writelog.Unavailable:
			return outcome, nil
		case !outcome.Paused: // a failover is no lock
			lockDeadline = osclock.After(lockTimeout)
		}
		isLocked := outcome.Paused || outcome.Verdict == writelog.Reserved
		if isLocked && lockTimeout > 0 && lockDeadline.Left() <= 0 {
			return writelog.Outcome{}, errLockTimeout(subject, outcome)
		}
		_ = osclock.Wait(ctx, retry.Next()) // the loop tests ctx
	}
	return writelog.Outcome{}, context.Cause(ctx)
}

func errLockTimeout(domain ident.Ref, last writelog.Outcome) error {
	awaited := "another write to its tables"
	if last.Paused {
		awaited = "a migration, move or backup that has paused the writes"
	}
	return fault.New(fault.LockTimeout, "", domain,
		"the statement was cancelled by lock_timeout while it waited for "+awaited+", so nothing was committed", nil)
}

// answerCommit returns once the verdict of the log on this node is durable.
func (e *Engine) answerCommit(ctx context.Context, q commitQuery) writelog.Outcome {
	c := e.runningOperator(writeLogKey.In(q.Log.Domain))
	if c == nil || c.created != q.Log.Created || ident.Revision(c.x.epochs.model.Load()) < q.Model {
		return writelog.Outcome{Verdict: writelog.Unavailable}
	}
	if !e.mayServe(q.Log.Domain, c.x.shard.Shard) {
		return writelog.Outcome{Verdict: writelog.Unavailable}
	}
	added := q.Transaction.AddedBytes()
	if added > 0 && e.config.Store.CheckHeadroom(storedPerAddedByte*added) != nil {
		return writelog.Outcome{Verdict: writelog.DiskFull}
	}

	// The step may run after Call has failed. The first use of decide settles whether the log sees
	// the transaction, so that one which has only waited can be sent again.
	var decide sync.Once
	var taken, durable bool
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := osclock.AfterFunc(commitStepWait, func() { decide.Do(cancel) })
	defer timer.Stop()
	if timeout := q.Transaction.LockTimeout; timeout > 0 {
		lockTimer := osclock.AfterFunc(timeout, func() {
			if c.x.isPaused() { // a log that is only busy keeps the place of the transaction
				decide.Do(cancel)
			}
		})
		defer lockTimer.Stop()
	}

	var outcome writelog.Outcome
	// A part can take so long to store that the store forgets the small transactions which wait for it.
	began, hadWriters := osclock.Mono(), e.config.Store.HasTransactions()
	_ = c.call(ctx, func(ctx context.Context) error { // a later end of the operator does not undo the step
		_, err := c.op.(*keyedop.Operator).Call(ctx, func(m stateful.Machine, s *stateful.Step) {
			decide.Do(func() { taken = true })
			if taken {
				outcome = writelog.Commit(m, s, &q.Transaction, osclock.Mono())
			}
		})
		durable = err == nil
		return err
	})
	decide.Do(cancel)
	if durable && outcome.Verdict == writelog.Staged && (hadWriters || e.config.Store.HasTransactions()) {
		e.pauseStaging(ctx, osclock.Mono().Sub(began))
	}
	switch {
	case durable:
		return outcome
	case taken:
		return writelog.Outcome{Verdict: writelog.Uncertain}
	}
	return writelog.Outcome{Verdict: writelog.Unavailable, Paused: c.x.isPaused()}
}

// isPaused reports whether a pause is draining operators, or has drained them.
func (x *execution) isPaused() bool { return x.pauseStep.Load() != nil || x.quiesced.Load() != nil }

// awaitPublished waits until the writable tables have published an epoch, also across a failover. It
// gives up only if a fault has lasted for commitWait, or if the domain is dropped. created is the revision that
// created the domain.
func (e *Engine) awaitPublished(ctx context.Context, created ident.Revision, q publishedQuery) error {
	retry := osclock.Backoff{Min: time.Millisecond, Max: maxCommitRetry}
	for deadline := osclock.After(commitWait); ctx.Err() == nil; {
		d := e.committed(q.Log.Domain)
		if d == nil || d.Created != created { // after an UNDROP, only a START would publish the epoch
			return fault.New(fault.QueryInterrupted, "", domainRef(q.Log.Domain), "the database was dropped", nil)
		}
		if writeLogOf(d) != q.Log { // all its tables are dropped
			return nil
		}
		answer, err := callOwner(ctx, e, d.Shard(0).Owner(), publishedRequest, (*Engine).answerPublished, q)
		switch {
		case answer.Published:
			return nil
		case err == nil && !answer.Delay.Blocked:
			deadline = osclock.After(commitWait)
		case deadline.Left() <= 0:
			return fault.New(fault.QueryInterrupted, "", domainRef(d.Name),
				"its epoch cannot close: "+cmp.Or(answer.Delay.Reason, "the domain is not running"), nil)
		}
		_ = osclock.Wait(ctx, retry.Next()) // the loop tests ctx
	}
	return context.Cause(ctx)
}

func (e *Engine) answerPublished(ctx context.Context, q publishedQuery) (publishedAnswer, error) {
	d := e.committed(q.Log.Domain)
	if d == nil || writeLogOf(d) != q.Log || !e.mayServe(d.Name, 0) {
		return publishedAnswer{}, errNotRunning(q.Log.Domain)
	}
	table, err := e.firstLoggedTable(d, q.Tables)
	if err != nil {
		return publishedAnswer{}, err
	}
	x := e.coordinating(runOf(d))
	if x == nil && d.Status != registry.Running && e.storedWriteEpoch(d, table) >= q.Epoch {
		return publishedAnswer{Published: true}, nil
	}
	if x == nil || x.epochs.service.Load() == nil {
		return publishedAnswer{}, errNotRunning(d.Name)
	}
	ctx, cancel := osclock.WithTimeout(ctx, commitStepWait)
	defer cancel()
	delay, err := x.epochs.service.Load().AwaitPublished(ctx, ast.WriteLogName, table, q.Epoch)
	if errors.Is(err, driver.ErrStopped) {
		return publishedAnswer{}, errNotRunning(d.Name)
	}
	return publishedAnswer{Published: err == nil, Delay: delay}, nil
}

// firstLoggedTable returns the result table for one of some model.LoggedTable IDs, or "" if d has none.
func (e *Engine) firstLoggedTable(d *registry.Domain, ids []string) (ident.Name, error) {
	if len(ids) == 0 {
		return "", nil
	}
	graph, err := e.Graph(d)
	if err != nil {
		return "", err
	}
	for def := range graph.Catalog().OfKind(ident.KindTable) {
		if table := ast.AsWritableTable(def); table != nil && slices.Contains(ids, model.LoggedTableOf(table).ID) {
			return table.DefName() + ast.RowsSuffix, nil
		}
	}
	return "", nil
}

// storedWriteEpoch returns the last epoch of a writable table of a stopped domain, or 0 if it is unknown.
// If table is empty, it takes the one that has the log.
func (e *Engine) storedWriteEpoch(d *registry.Domain, table ident.Name) epoch.Number {
	graph, err := e.Graph(d)
	if err != nil {
		return 0
	}
	table = cmp.Or(table, graph.Catalog().Declared(writeLogKey.In(d.Name)).Name+ast.RowsSuffix)
	stored, _ := e.storedEpochs(d, []ident.Name{table}) // it is empty after an error
	return stored.Snapshot[table]
}

// compareWriteLog lets the log gain tables while it runs. Before any other change, its tables must have
// applied all its transactions.
func compareWriteLog(old, next *model.Node) action {
	before, after := model.PlanOf[model.Expander](old).Logged, model.PlanOf[model.Expander](next).Logged
	if !slices.Equal(before, after[:min(len(before), len(after))]) {
		return reconfigureDrained
	}
	return compareRoutes(old, next)
}

// reroutesWriteLog reports whether plan is the write log, and keeps running through the change.
func (d *diff) reroutesWriteLog(plan *model.Node) bool {
	return ast.IsWriteLog(plan.Definition) && d.actions[plan.Ref].inPlace()
}

// includeWriteLog adds such a log to a scope, with the tables whose routes change. The other tables keep
// running. The readers of a table drain only if it is dropped or gains a column. Otherwise one failing
// sink would block all writes until the pause timed out.
func (d *diff) includeWriteLog(s scope, log *model.Node) {
	s.include([]*model.Node{log}, drainInFlight)
	next := d.successor(log)
	before, after := model.PlanOf[model.Expander](log).Logged, model.PlanOf[model.Expander](next).Logged

	// The routes at either end are usually the same.
	head, tail := model.CommonRoutes(log.Routes, next.Routes)
	if !slices.Equal(before[:head], after[:head]) || !slices.Equal(before[len(before)-tail:], after[len(after)-tail:]) {
		head, tail = 0, 0
	}
	nextRoutes := make(map[model.LoggedTable]int)
	for i := head; i < len(after)-tail; i++ {
		nextRoutes[after[i]] = i
	}
	whole := d.from.whole
	for i := head; i < len(before)-tail; i++ {
		relay := log.Routes[i].Relay
		nextRoute, kept := nextRoutes[before[i]]
		switch {
		case !kept:
			s.include(whole.Downstream(whole.Readers(relay.Ref.Name)), drainInFlight)
		case !log.Routes[i].SameRelays(next.Routes[nextRoute]):
			s.include(whole.Readers(relay.Ref.Name), drainInFlight)
		}
	}
}

// pauseStaging delays the next part of a large transaction for the small ones that share its
// commits. The last part has taken so long to store. If the merges are behind, it waits for those too.
func (e *Engine) pauseStaging(ctx context.Context, took time.Duration) {
	const factor, limit = 4, 200 * time.Millisecond
	pause := min(factor*took, limit)
	if e.config.Store.YieldToMerges() {
		pause = limit
	}
	_ = osclock.Wait(ctx, pause) // the part is stored either way
}
