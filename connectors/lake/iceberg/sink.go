// SPDX-License-Identifier: Apache-2.0

// Package iceberg is the sink that appends rows to a table of an Iceberg REST catalog.
//
// Publish converts rows to the table's types and stages them in memory. Commit writes them as Parquet
// data files and adds those to the table in one snapshot. Only then does the node acknowledge them.
package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/util"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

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
	recent  []*commit          // the last acknowledged commits, oldest first
	journal journal

	unmergedCommits int // left until manifests are merged again

	// tokenProperty names the table property that holds the emitter's token, in hexadecimal.
	tokenProperty string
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
	if err != nil {
		return err
	}
	s.journal = newJournal(strings.TrimRight(s.table.Location(), "/"), r.ID)
	return s.recoverCommits(ctx)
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

// Close implements sdk.Sink. It first restores lost commits, because no other sink may follow.
func (s *sink) Close() error {
	if len(s.recent) > 0 {
		ctx, cancel := osclock.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		s.pending = nil
		_ = s.commitMissing(ctx) // a loss that it has found is in the log
	}
	if s.storage != nil {
		s.storage.close()
	}
	if s.catalog == nil {
		return nil
	}
	return s.catalog.close()
}
