// SPDX-License-Identifier: Apache-2.0

// Package iceberg is the sink that appends or upserts rows in a table of an Iceberg REST catalog.
//
// Publish converts rows to the table's types and stages them in memory. Commit writes them as Parquet
// data files and adds those to the table in one snapshot. Only then does the node acknowledge them.
// For rows with a key, that snapshot also deletes their old versions. Between commits, the sink compacts
// the tables that it has created, and expires their snapshots.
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

	"github.com/nervix-go/nervix/connectors/database/sinkrows"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// spillBytes of staged rows are written to data files before the commit. That bounds the memory of
	// the sink and the duration of a call. Keyed rows stay in memory, because a later one may replace them.
	spillBytes = 64 << 20
	// recordRows is the length to which short records are joined; the library has a high cost per record.
	recordRows = 4096
)

// Connector returns the Iceberg connector.
func Connector() sdk.Connector {
	return sdk.Connector{
		Descriptor: bundled.Iceberg(),
		Checksum:   checksumTable,
		Sink:       func() sdk.Sink { return &sink{} },
	}
}

type sink struct {
	// These do not change after Open, so the maintainer may read them.
	schema       *sinkrows.Schema
	identifier   table.Identifier
	tableLock    string // the key for acquire: the table's UUID, or its name until that is known
	createsTable bool   // CREATE IF MISSING
	pool         sdk.Pool
	location     string
	timeout      time.Duration
	log          *slog.Logger
	warnings     *sdk.Warnings
	storage      *storage
	catalog      *restCatalog

	// These need the table's lock. unconfirmed means that the catalog may have the pending commit.
	contents    contents
	unconfirmed bool

	// undeleted is the last expiry, until its files are deleted. Only the maintainer uses it.
	undeleted *expiry

	maintainer *maintainer  // nil unless the table has maintenanceProperty
	table      *table.Table // staged rows and files have its schema and partitioning
	binding    *binding     // nil before the first rows

	records []arrow.RecordBatch
	deleted []bool // for each keyed row of records
	bytes   int64
	upsert  *upsert            // belongs to files
	files   []iceberg.DataFile // written, and not part of a commit yet
	pending *commit            // has been attempted, and may have succeeded
	recent  []*commit          // the last acknowledged commits, oldest first
	lost    *commit            // the last one that the table lacks for good, or nil
	journal journal
	// rolledBack is a commit that a rollback of the table has undone, or nil.
	rolledBack *commit

	searchTime      time.Duration // spent on old rows in the current attempt to commit
	unmergedCommits int           // left until manifests are merged again

	// tokenProperty names the table property that holds the emitter's token, in hexadecimal.
	tokenProperty string
}

// Open implements sdk.Sink.
func (s *sink) Open(ctx context.Context, r sdk.SinkRequest) (err error) {
	if s.schema, err = sinkrows.SchemaOf(r); err != nil {
		return err
	}
	s.identifier = descriptor.SplitTableName(r.Options["table"])
	// The library puts the name into a URL as it is, where an escape could select another table.
	if name := s.identifier[len(s.identifier)-1]; strings.ContainsAny(name, "%/") {
		return sdk.Definitive(fmt.Errorf("the table name %q has %% or /, which a catalog's URL cannot take; use another", name))
	}
	s.tableLock = fmt.Sprintf("%q %q %q %q", r.Client["uri"], r.Client["warehouse"], r.Client["prefix"], s.identifier)
	s.location = strings.TrimRight(r.Options["location"], "/")
	s.createsTable, s.pool = r.Target != nil, r.Pool
	s.tokenProperty = "nervix.token." + r.ID
	s.log = cmp.Or(r.Environment.Log, slog.Default())
	s.warnings = r.Warnings
	s.storage = newStorage(r.Client, r.Environment.Lease)
	ms, _ := strconv.ParseInt(s.storage.config[descriptor.TimeoutMS], 10, 64) // validated, and has a default
	s.timeout = time.Duration(ms) * time.Millisecond
	ctx, cancel := osclock.WithTimeout(ctx, min(s.timeout, openTimeout))
	defer cancel()
	if s.catalog, err = openCatalog(ctx, r.Client, r.Environment.Lease, s.storage); err != nil {
		return err
	}
	if err := s.openTable(ctx, r.Target); err != nil {
		return err
	}
	s.tableLock = s.table.Metadata().TableUUID().String()
	if _, err := s.keyFields(s.table); err != nil && s.schema.Keyed() {
		return fmt.Errorf("%s: %w", s.name(), err)
	}
	s.journal = newJournal(strings.TrimRight(s.table.Location(), "/"), r.ID)
	if err := s.recoverCommits(ctx); err != nil {
		return err
	}
	s.requestMaintenance(s.table, false)
	return nil
}

// openTimeout is less than the node waits for Open, so that a silent catalog is named as the cause.
const openTimeout = 7 * time.Second

func (s *sink) name() string { return "table " + strings.Join(s.identifier, ".") }

// Publish implements sdk.Sink.
func (s *sink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) (err error) {
	if s.binding == nil {
		t, err := s.reload(ctx) // it may have been altered since Open
		if err != nil {
			return err
		}
		s.table = t
		if s.createsTable && len(s.missingColumns(false)) > 0 {
			return sdk.Reopen(fmt.Errorf("%s has lost a column", s.name()))
		}
		if s.binding, err = bind(t, s.schema, p); err != nil {
			return fmt.Errorf("%s: %w", s.name(), err)
		}
	}
	if s.bytes >= spillBytes && !s.schema.Keyed() {
		if err := s.writeFiles(ctx); err != nil {
			return err
		}
	}
	record, deleted, err := s.binding.stage(ctx, p, a)
	if record != nil {
		s.records = append(s.records, record)
		s.deleted = append(s.deleted, deleted...)
		s.bytes += util.TotalRecordSize(record)
	} else if len(s.records) == 0 && len(s.files) == 0 && s.pending == nil {
		s.binding = nil // no commit follows that would notice a column widened for these rows
	}
	return err
}

// reload returns the current state of the table.
func (s *sink) reload(ctx context.Context) (*table.Table, error) {
	ctx, cancel := osclock.WithTimeout(ctx, s.timeout)
	defer cancel()
	t, err := s.catalog.LoadTable(ctx, s.identifier)
	if _, missing := errors.AsType[missingTable](err); missing && s.createsTable {
		return nil, sdk.Reopen(err) // only Open learns whether it may be created again
	}
	return t, err
}

// writeFiles turns the staged records into data files. After an error they remain staged.
func (s *sink) writeFiles(ctx context.Context) (err error) {
	if s.catalog.vended && len(s.records) > 0 { // the credentials may have expired since the last commit
		if _, err := s.reload(ctx); err != nil {
			return err
		}
	}
	records := s.records
	if s.schema.Keyed() {
		s.upsert, records, err = s.reduceChanges(ctx)
	}
	if err != nil {
		return err
	}
	files, err := s.writeRecords(ctx, records)
	if err != nil {
		return fmt.Errorf("%s: %w", s.name(), err)
	}
	s.records, s.deleted, s.bytes = nil, nil, 0
	s.files = append(s.files, files...)
	return nil
}

// target returns t with its data directory below LOCATION. It is used only to write files.
func (s *sink) target(t *table.Table) (*table.Table, error) {
	if s.location == "" || s.location == strings.TrimRight(t.Location(), "/") {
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
	s.stopMaintainer()
	if len(s.recent) > 0 {
		ctx, cancel := osclock.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		s.pending = nil
		if err := s.commitMissing(ctx); err != nil {
			s.warn("cannot check that the catalog has kept the last commits; the next start checks them", err)
		}
	}
	if s.storage != nil {
		s.storage.close()
	}
	if s.catalog == nil {
		return nil
	}
	return s.catalog.close()
}
