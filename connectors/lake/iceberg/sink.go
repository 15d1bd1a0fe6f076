// SPDX-License-Identifier: Apache-2.0

// Package iceberg is the sink that appends rows to a table of an Iceberg REST catalog.
//
// Publish converts rows to the table's types and stages them in memory. Commit writes them as Parquet
// data files and adds those to the table in one snapshot. Only then does the node acknowledge them.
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

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/util"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/google/uuid"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// spillBytes of staged rows are written to data files before the commit. That bounds the memory of
	// the sink and the duration of a call.
	spillBytes = 64 << 20
	// recordRows is the length to which short records are joined; the library has a high cost per record.
	recordRows = 4096
	// conflictRetries is how often Commit retries by itself before it leaves that to the node's backoff.
	conflictRetries = 8
	// mergeRetryCommits is the number of commits after which a failed merge of manifests is tried again.
	mergeRetryCommits = 100
	// commitProperty, in the summary of a snapshot, identifies the commit that made it.
	commitProperty = "nervix.commit-id"
)

// Connector returns the Iceberg connector.
func Connector() sdk.Connector {
	return sdk.Connector{Descriptor: bundled.Iceberg(), Sink: func() sdk.Sink { return &sink{} }}
}

type sink struct {
	values   []descriptor.Column
	location string
	timeout  time.Duration
	log      *slog.Logger
	storage  *storage
	catalog  *restCatalog
	table    *table.Table // staged rows and files have its schema and partitioning
	binding  *binding     // nil before the first rows

	records []arrow.RecordBatch
	bytes   int64
	files   []iceberg.DataFile // written, and not part of a commit yet
	pending *commit            // has been attempted, and may have succeeded

	unmergedCommits int // left until manifests are merged again

	// tokenProperty names the table property that holds the emitter's token, in hexadecimal.
	tokenProperty string
}

type commit struct {
	id    string
	files []iceberg.DataFile
	// previous and next are the tokens. next is nil unless the emitter has MODE EXACTLY ONCE.
	previous, next []byte
}

// Open implements sdk.Sink.
func (s *sink) Open(ctx context.Context, r sdk.SinkRequest) (err error) {
	s.values, s.location = r.Values, strings.TrimRight(r.Options["location"], "/")
	s.tokenProperty = "nervix.token." + r.ID
	s.log = cmp.Or(r.Environment.Log, slog.Default())
	s.storage = newStorage(r.Client, r.Environment.Lease)
	ms, _ := strconv.ParseInt(s.storage.config[descriptor.TimeoutMS], 10, 64) // validated, and has a default
	s.timeout = time.Duration(ms) * time.Millisecond
	ctx, cancel := osclock.WithTimeout(ctx, min(s.timeout, openTimeout))
	defer cancel()
	if s.catalog, err = openCatalog(ctx, r.Client, r.Environment.Lease, s.storage); err != nil {
		return err
	}
	s.table, err = s.catalog.LoadTable(ctx, strings.Split(r.Options["table"], "."))
	return err
}

// openTimeout is less than the node waits for Open, so that a silent catalog is named as the cause.
const openTimeout = 7 * time.Second

func (s *sink) name() string { return "table " + strings.Join(s.table.Identifier(), ".") }

// Publish implements sdk.Sink.
func (s *sink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) (err error) {
	if s.binding == nil {
		if s.table, err = s.reload(ctx); err != nil { // it may have been altered since Open
			return err
		}
		if s.binding, err = bind(s.table, s.values, p); err != nil {
			return fmt.Errorf("%s: %w", s.name(), err)
		}
	}
	if s.bytes >= spillBytes {
		if err := s.writeFiles(ctx); err != nil {
			return err
		}
	}
	record, err := s.binding.stage(p, a)
	if record != nil {
		s.records, s.bytes = append(s.records, record), s.bytes+util.TotalRecordSize(record)
	}
	return err
}

// reload returns the current state of the table, or the known one with an error.
func (s *sink) reload(ctx context.Context) (*table.Table, error) {
	ctx, cancel := osclock.WithTimeout(ctx, s.timeout)
	defer cancel()
	t, err := s.catalog.LoadTable(ctx, s.table.Identifier())
	if err != nil {
		return s.table, err
	}
	return t, nil
}

// writeFiles turns the staged records into data files. After an error they remain staged.
func (s *sink) writeFiles(ctx context.Context) error {
	if len(s.records) == 0 {
		return nil
	}
	if s.catalog.vended { // the credentials may have expired since the last commit
		if _, err := s.reload(ctx); err != nil {
			return err
		}
	}
	target, err := s.target()
	if err != nil {
		return err
	}
	files, err := s.writeRecords(ctx, target)
	if err = cmp.Or(s.storage.takeFailure(), err); err != nil {
		return fmt.Errorf("%s: %w", s.name(), err)
	}
	// A write that was cancelled must not pass for a complete one.
	var missing int64
	for _, r := range s.records {
		missing += r.NumRows()
	}
	for _, f := range files {
		missing -= f.Count()
	}
	if missing != 0 {
		return errors.Join(fmt.Errorf("%s: %d rows were not written", s.name(), missing), ctx.Err())
	}
	s.records, s.bytes, s.files = nil, 0, append(s.files, files...)
	return nil
}

// target returns the table with its data directory below LOCATION. It is used only to write files.
func (s *sink) target() (*table.Table, error) {
	t := s.table
	if s.location == strings.TrimRight(t.Location(), "/") {
		return t, nil
	}
	return s.withProperty(t, table.WriteDataPathKey, s.location+"/data")
}

// withProperty returns a view of t with one more property. The catalog's table does not change.
func (s *sink) withProperty(t *table.Table, key, value string) (*table.Table, error) {
	b, err := table.MetadataBuilderFromBase(t.Metadata(), t.MetadataLocation())
	if err == nil {
		err = b.SetProperties(iceberg.Properties{key: value})
	}
	if err != nil {
		return nil, err
	}
	m, err := b.Build()
	if err != nil {
		return nil, err
	}
	return s.catalog.table(t.Identifier(), m, t.MetadataLocation()), nil
}

// Commit implements sdk.Stager.
func (s *sink) Commit(ctx context.Context) error {
	if err := s.commitPending(ctx); err != nil {
		return err
	}
	if err := s.writeFiles(ctx); err != nil || len(s.files) == 0 {
		return err
	}
	s.pending, s.files = &commit{id: uuid.NewString(), files: s.files}, nil
	return s.commitPending(ctx)
}

func (s *sink) commitPending(ctx context.Context) error {
	for retry := 0; s.pending != nil; retry++ {
		switch err := s.tryCommit(ctx); {
		case err == nil:
			s.pending = nil
		case !errors.Is(err, errConflict) || retry == conflictRetries:
			return fmt.Errorf("%s: %w", s.name(), err)
		default:
			if err := osclock.Wait(ctx, rand.N(10*time.Millisecond<<retry)); err != nil {
				return err
			}
		}
	}
	return nil
}

// commitLocks has a channel of capacity 1 for each table UUID.
var commitLocks sync.Map

// lockTable serializes this process's commits to the table. Of concurrent ones, all but one would have
// to write their manifests again, and a faulty catalog may confirm several but keep only one.
func (s *sink) lockTable(ctx context.Context) (unlock func(), err error) {
	value, _ := commitLocks.LoadOrStore(s.table.Metadata().TableUUID(), make(chan struct{}, 1))
	lock := value.(chan struct{})
	select {
	case lock <- struct{}{}:
		return func() { <-lock }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("waiting for another emitter's commit: %w", ctx.Err())
	}
}

// tryCommit appends the pending files to the newest snapshot, unless an attempt whose response was
// lost has done so. An attempt that is still in flight cannot succeed as well, because each requires
// the snapshot that it is based on to be the newest.
func (s *sink) tryCommit(ctx context.Context) error {
	unlock, err := s.lockTable(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	t, err := s.reload(ctx)
	if err != nil {
		return err
	}
	now, then := t.Metadata(), s.table.Metadata()
	if slices.ContainsFunc(now.Snapshots(), func(snapshot table.Snapshot) bool {
		return snapshot.Summary != nil && snapshot.Summary.Properties[commitProperty] == s.pending.id
	}) {
		return nil
	}
	if s.pending.next != nil && !bytes.Equal(s.storedToken(t), s.pending.previous) {
		return sdk.ErrTokenMismatch
	}
	if now.TableUUID() != then.TableUUID() || t.Schema().ID != s.table.Schema().ID ||
		now.DefaultPartitionSpec() != then.DefaultPartitionSpec() {
		return sdk.Reopen(errors.New("it was replaced, or has a new schema or partitioning; the rows will be written again"))
	}
	ctx, cancel := osclock.WithTimeout(ctx, s.timeout)
	defer cancel()
	tx, err := s.addPending(ctx, t)
	if err == nil {
		_, err = tx.Commit(ctx)
	}
	return cmp.Or(s.storage.takeFailure(), err)
}

// addPending returns a transaction that adds the pending files to t. Merging manifests is optional, and
// must not block a commit: the library cannot read those of some other writers.
func (s *sink) addPending(ctx context.Context, t *table.Table) (*table.Transaction, error) {
	// Iceberg merges manifests unless the table says otherwise, but the library's default is not to.
	merge := s.unmergedCommits == 0 && t.Properties().GetBool(table.ManifestMergeEnabledKey, true)
	s.unmergedCommits = max(s.unmergedCommits-1, 0)
	tx, mergeErr := s.addFiles(ctx, t, merge)
	if mergeErr == nil || !merge {
		return tx, mergeErr
	}
	tx, err := s.addFiles(ctx, t, false)
	if err == nil {
		s.unmergedCommits = mergeRetryCommits
		s.log.Warn("cannot merge the manifests; appending without that, so compact them in the table's maintenance",
			"table", strings.Join(t.Identifier(), "."), "error", mergeErr)
	}
	return tx, err
}

func (s *sink) addFiles(ctx context.Context, t *table.Table, merge bool) (*table.Transaction, error) {
	t, err := s.withProperty(t, table.ManifestMergeEnabledKey, strconv.FormatBool(merge))
	if err != nil {
		return nil, err
	}
	tx := t.NewTransaction()
	summary := iceberg.Properties{commitProperty: s.pending.id}
	if len(s.pending.files) == 0 {
		err = appendEmptySnapshot(ctx, tx, t.Schema(), summary)
	} else {
		// The files have field ids and new names, and the check for duplicates would read all manifests.
		err = tx.AddDataFiles(ctx, s.pending.files, summary, table.WithoutAutoNameMapping(), table.WithoutDuplicateCheck())
	}
	if err == nil && s.pending.next != nil {
		err = tx.SetProperties(iceberg.Properties{s.tokenProperty: hex.EncodeToString(s.pending.next)})
	}
	return tx, err
}

// Close implements sdk.Sink.
func (s *sink) Close() error {
	if s.storage != nil {
		s.storage.close()
	}
	if s.catalog == nil {
		return nil
	}
	return s.catalog.close()
}
