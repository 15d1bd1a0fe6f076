// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/google/uuid"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// conflictRetries is how often Commit retries by itself before it leaves that to the node's backoff.
	conflictRetries = 8
	// mergeRetryCommits is the number of commits after which a failed merge of manifests is tried again.
	mergeRetryCommits = 100
	// commitProperty, in the summary of a snapshot, identifies the commit that made it.
	commitProperty = "nervix.commit-id"
	// maxReadBackDelay bounds the wait between a commit and the check that the table has it.
	maxReadBackDelay = 250 * time.Millisecond
	// maxRecentCommits is the number of acknowledged commits whose loss the sink can notice.
	maxRecentCommits = 8
	// restorePeriod is how long a lost commit may be appended again. Later, the table's maintenance
	// may have deleted its files as orphans.
	restorePeriod = time.Hour
	// closeTimeout bounds the last check for lost commits.
	closeTimeout = 2 * time.Second
)

// commit is the data files that one snapshot adds to a table. The journal stores its exported fields.
type commit struct {
	ID    string    `json:"id"`
	Table uuid.UUID `json:"table"`
	Spec  int       `json:"partition_spec"`
	Rows  int64     `json:"rows"`
	Keyed bool      `json:"keyed,omitempty"`
	// Empty means that the commit only stores a token.
	Empty bool `json:"empty,omitempty"`
	// Previous and Next are the tokens. Next is nil unless the emitter has MODE EXACTLY ONCE.
	Previous []byte `json:"previous_token"`
	Next     []byte `json:"next_token"`
	// These describe the snapshot, and are zero until the catalog has shown it. Sequence is always 0
	// in format version 1.
	Sequence     int64  `json:"sequence"`
	SnapshotID   int64  `json:"snapshot"`
	ManifestList string `json:"manifest_list"`
	// RestoreBy is the end of the restorePeriod, in nanoseconds since the Unix epoch.
	RestoreBy int64 `json:"restore_by"`
	// Lost means that the catalog has dropped the commit, and it could not be restored.
	Lost bool `json:"lost,omitempty"`
	// RolledBack marks the journal's entry for sink.rolledBack. It has no Sequence, so release 0.6 ignores it.
	RolledBack bool `json:"rolled_back,omitempty"`

	files  []iceberg.DataFile // nil in a commit from the journal, until it is restored
	upsert *upsert            // of a Keyed commit; dropped when it is confirmed
}

// findSnapshot reports whether t lists the commit's snapshot, and records it in c.
func (c *commit) findSnapshot(t *table.Table) bool {
	for _, snapshot := range slices.Backward(t.Metadata().Snapshots()) {
		if snapshot.Summary != nil && snapshot.Summary.Properties[commitProperty] == c.ID {
			c.Sequence, c.SnapshotID, c.ManifestList = snapshot.SequenceNumber, snapshot.SnapshotID, snapshot.ManifestList
			return true
		}
	}
	return false
}

// lostFrom reports whether t proves that the catalog has dropped the commit after confirming it.
// A missing snapshot is no proof, because it may have expired. But neither expiry nor a rollback
// to an earlier snapshot frees a sequence number.
func (c *commit) lostFrom(t *table.Table) bool {
	m := t.Metadata()
	if c.Sequence == 0 || m.TableUUID() != c.Table || c.findSnapshot(t) {
		return false
	}
	reusesSequence := func(other table.Snapshot) bool { return other.SequenceNumber == c.Sequence }
	return m.LastSequenceNumber() < c.Sequence || slices.ContainsFunc(m.Snapshots(), reusesSequence)
}

// Commit implements sdk.Stager.
func (s *sink) Commit(ctx context.Context) error {
	if s.pending != nil {
		if err := s.commitMissing(ctx); err != nil {
			return err
		}
	}
	if len(s.records) == 0 && len(s.files) == 0 {
		return nil
	}
	if err := s.writeFiles(ctx); err != nil {
		return err
	}
	return s.commitFiles(ctx, nil, nil)
}

// commitFiles commits the written files, with tokens if next is not nil.
func (s *sink) commitFiles(ctx context.Context, previous, next []byte) error {
	s.pending = &commit{
		ID: uuid.NewString(), Table: s.table.Metadata().TableUUID(), Spec: s.table.Metadata().DefaultPartitionSpec(),
		Previous: previous, Next: next, RestoreBy: osclock.UTC().NS() + int64(restorePeriod), files: s.files,
		Keyed: s.schema.Keyed(), upsert: s.upsert,
		Empty: len(s.files) == 0 && (s.upsert == nil || s.upsert.keys == nil),
	}
	for _, file := range s.files {
		s.pending.Rows += file.Count()
	}
	s.files, s.upsert = nil, nil
	return s.commitMissing(ctx)
}

// commitMissing returns once it has loaded a version of the table that has the recent commits and
// the pending one.
//
// The catalog's confirmation is not enough. A catalog that checks and writes in two steps can confirm
// two concurrent commits and keep only the later one. Such a competitor is already running when our
// commit returns, so the sink waits as long as its own attempt took and then reads the table back.
// If the competitor is slower still, the next commit, Close or Open finds the loss.
func (s *sink) commitMissing(ctx context.Context) error {
	for attempt := range osclock.Attempts(ctx, 0) {
		began := osclock.Mono()
		s.searchTime = 0
		done, err := s.appendNext(ctx)
		attempt.Interval = min(osclock.Mono().Sub(began)-s.searchTime, maxReadBackDelay)
		switch {
		case done:
			s.writeJournal(ctx)
			return nil
		case errors.Is(err, errConflict) && attempt.Index < conflictRetries:
			attempt.Interval = rand.N(10 * time.Millisecond << attempt.Index)
		case err != nil:
			return fmt.Errorf("%s: %w", s.name(), err)
		case attempt.Index > conflictRetries+maxRecentCommits:
			return fmt.Errorf("%s: the catalog confirms commits but does not keep them", s.name())
		}
	}
	return context.Cause(ctx)
}

// semaphores has a channel for each key of acquire.
var semaphores sync.Map

// acquire waits until fewer than limit callers in this process hold a key. They get it in order of arrival.
func acquire(ctx context.Context, key any, limit int) (release func(), err error) {
	value, _ := semaphores.LoadOrStore(key, make(chan struct{}, limit))
	slots := value.(chan struct{})
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("waiting for a compaction or another emitter's commit: %w", ctx.Err())
	}
}

// lockTable serializes this process's commits to the table. Of concurrent ones, all but one would have
// to write their manifests again, and a faulty catalog may confirm several but keep only one.
func (s *sink) lockTable(ctx context.Context) (unlock func(), err error) {
	return acquire(ctx, s.tableLock, 1)
}

// appendNext loads the table and appends the oldest commit that it lacks. done means that it lacks
// none. An earlier attempt that is still in flight cannot succeed as well, because each requires the
// snapshot that it is based on to be the newest.
func (s *sink) appendNext(ctx context.Context) (done bool, err error) {
	unlock, err := s.lockTable(ctx)
	if err != nil {
		return false, err
	}
	defer unlock()
	t, err := s.reload(ctx)
	if err != nil {
		return false, err
	}
	if lost := s.nextToRestore(t); lost != nil {
		return false, s.restore(ctx, t, lost)
	}
	s.checkRollback(t)
	c := s.pending
	switch {
	case c == nil:
		return true, nil
	case c.findSnapshot(t) || c.Sequence != 0 && !c.lostFrom(t):
		s.recent = append(s.recent, c)
		s.recent = slices.Delete(s.recent, 0, max(len(s.recent)-maxRecentCommits, 0))
		bulk := c.upsert.isBulk()
		s.pending, s.unconfirmed, c.upsert = nil, false, nil
		s.requestMaintenance(t, bulk)
		return true, nil
	case !s.tokenMatches(t, c):
		return false, sdk.ErrTokenMismatch
	case t.Metadata().TableUUID() != c.Table || t.Schema().ID != s.table.Schema().ID || c.repartitioned(t):
		const text = "it was replaced, or has a new schema or partitioning; the rows will be written again"
		return false, sdk.Reopen(errors.New(text))
	}
	s.unconfirmed = true
	return false, s.appendSnapshot(ctx, t, c)
}

// nextToRestore returns the oldest acknowledged commit that t has lost, or nil. It reports those
// that cannot be appended again.
func (s *sink) nextToRestore(t *table.Table) *commit {
	for {
		i := slices.IndexFunc(s.recent, func(c *commit) bool { return c.lostFrom(t) })
		if i < 0 {
			return nil
		}
		c := s.recent[i]
		if osclock.UTC().NS() < c.RestoreBy && s.tokenMatches(t, c) && !c.repartitioned(t) &&
			c.Keyed == s.schema.Keyed() {
			return c
		}
		s.logFor(c).Error(string(commitLost))
		s.reportLost(c)
		s.recent = slices.Delete(s.recent, i, i+1)
	}
}

func (s *sink) logFor(c *commit) *slog.Logger {
	return s.log.With("table", strings.Join(s.identifier, "."), "rows", c.Rows)
}

func (s *sink) tokenMatches(t *table.Table, c *commit) bool {
	return c.Next == nil || bytes.Equal(s.storedToken(t), c.Previous)
}

func (c *commit) repartitioned(t *table.Table) bool {
	return t.Metadata().DefaultPartitionSpec() != c.Spec
}

// appendSnapshot commits c on top of t. It returns errConflict if t is no longer current.
func (s *sink) appendSnapshot(ctx context.Context, t *table.Table, c *commit) error {
	if c.Sequence != 0 {
		s.logFor(c).Warn("the catalog has lost a confirmed commit; appending it again")
	}
	if c.Keyed {
		return s.commitUpsert(ctx, t, c)
	}
	if t.Metadata().Version() == 2 && hasDroppedSource(t.Metadata()) {
		return s.commitAppend(ctx, t, c)
	}
	ctx, cancel := osclock.WithTimeout(ctx, s.timeout)
	defer cancel()
	tx, err := s.newTransaction(ctx, t, c)
	if err == nil {
		t, err = tx.Commit(ctx)
	}
	if err == nil {
		c.findSnapshot(t)
	}
	return cmp.Or(s.storage.takeFailure(), err)
}

// commitAppend is appendSnapshot with the sink's own manifests. Unlike the library, it can merge
// those of a partition spec whose source column has been dropped.
func (s *sink) commitAppend(ctx context.Context, t *table.Table, c *commit) error {
	if err := s.contents.load(ctx, s.storage, t.CurrentSnapshot()); err != nil {
		return err
	}
	return s.commitWithToken(ctx, t, c, fileChange{id: c.ID, operation: table.OpAppend, added: c.files})
}

// commitWithToken makes the snapshot of c from a change, and stores the token of c with it.
func (s *sink) commitWithToken(ctx context.Context, t *table.Table, c *commit, change fileChange) error {
	if c.Next != nil {
		change.properties = iceberg.Properties{s.tokenProperty: hex.EncodeToString(c.Next)}
	}
	t, err := s.commitChange(ctx, t, change)
	if err == nil {
		c.findSnapshot(t)
	}
	return err
}

// newTransaction returns a transaction that adds the files of c to t. Merging manifests is optional, and
// must not block a commit: the library cannot read those of some other writers.
func (s *sink) newTransaction(ctx context.Context, t *table.Table, c *commit) (*table.Transaction, error) {
	// Iceberg merges manifests unless the table says otherwise, but the library's default is not to.
	merge := s.unmergedCommits == 0 && t.Properties().GetBool(table.ManifestMergeEnabledKey, true)
	merge = merge && !hasDroppedSource(t.Metadata()) // the library would lose those partition values
	s.unmergedCommits = max(s.unmergedCommits-1, 0)
	tx, mergeErr := s.addFiles(ctx, t, c, merge)
	if mergeErr == nil && merge {
		s.report(mergeFails, nil)
	}
	if mergeErr == nil || !merge {
		return tx, mergeErr
	}
	tx, err := s.addFiles(ctx, t, c, false)
	if err == nil {
		s.unmergedCommits = mergeRetryCommits
		s.report(mergeFails, mergeErr)
	}
	return tx, err
}

func (s *sink) addFiles(ctx context.Context, t *table.Table, c *commit, merge bool) (*table.Transaction, error) {
	t, err := s.withProperty(t, table.ManifestMergeEnabledKey, strconv.FormatBool(merge))
	if err != nil {
		return nil, err
	}
	tx := t.NewTransaction()
	summary := iceberg.Properties{commitProperty: c.ID}
	if len(c.files) == 0 {
		err = appendEmptySnapshot(ctx, tx, t.Schema(), summary)
	} else {
		// The files have field ids and new names, and the check for duplicates would read all manifests.
		err = tx.AddDataFiles(ctx, c.files, summary, table.WithoutAutoNameMapping(), table.WithoutDuplicateCheck())
	}
	if err == nil && c.Next != nil {
		err = tx.SetProperties(iceberg.Properties{s.tokenProperty: hex.EncodeToString(c.Next)})
	}
	return tx, err
}
