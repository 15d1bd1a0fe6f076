// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/rowsum"
)

const (
	// pageRows is the size of the first page, and pageTimeout bounds the wait for one.
	pageRows    = 100_000
	pageTimeout = 5 * time.Minute
	// quickPage is how long a page may take for the next one to be larger.
	quickPage = pageTimeout / 20
	// idleFactor is the pause after a page in the background, as a multiple of the time that it took.
	idleFactor = 3
)

var errRedefined = errors.New("its definition has changed")

// table is a table of a mirror, as one revision defines it.
type table struct {
	*Verifier
	state *tableState

	ref      ident.Ref
	domain   *registry.Domain
	def      *ast.CreateTable
	relation *model.StoredRelation
	ingestor ident.Ref
	source   infer.Query
	// canReadSource is descriptor.Traits.Checksums of the source.
	canReadSource bool
	// emitter is nil if the mirror has no target.
	emitter *model.Emitter
	// scan has the columns and the key. fields has the stored field of each column.
	scan   descriptor.ChecksumScan
	fields []ident.Name
}

func (v *Verifier) runningDomain(name ident.Domain) (*registry.Domain, *model.Graph, error) {
	d := v.control.State().Domains[name]
	if d == nil || d.Status != registry.Running {
		return nil, nil, fault.New(fault.DomainStopped, "verifier", ident.Ref{},
			"a mirror can only be verified while its domain runs", nil)
	}
	graph, err := v.Engine.Graph(d)
	return d, graph, err
}

// resolve returns the newest definition of a table, without its state.
func (v *Verifier) resolve(ref ident.Ref) (*table, error) {
	d, graph, err := v.runningDomain(ref.Domain)
	if err != nil {
		return nil, err
	}
	definitions := graph.Catalog()
	def, exists := definitions.Find(ref).(*ast.CreateTable)
	if !exists || def.MemberOf == "" {
		return nil, fmt.Errorf("TABLE %s has left its mirror", ref.Name)
	}
	if planner.IsMirrorHeld(d, definitions, def.MemberOf) {
		return nil, fault.New(fault.DomainBusy, "verifier", ident.Ref{},
			"a mirror cannot be verified while it is held; run RELEASE DATABASE "+string(d.Name), nil)
	}
	t := &table{Verifier: v, ref: ref, domain: d, def: def, relation: graph.StoredRelation(ref.Name)}
	t.ingestor, _ = mirrors.Ingestor(definitions, def.MemberOf)
	t.source, _ = infer.QueryFor(definitions, def.Source.Connection) // CREATE MIRROR has accepted it
	t.canReadSource = definitions.Client(def).Traits().Checksums
	if mirrors.TargetTableName(definitions, def) != "" {
		t.emitter = graph.Emitter(ref.Name)
	}
	t.planScan()
	return t, nil
}

// canReadTarget reports whether the mirror has a target whose connector computes checksums.
func (t *table) canReadTarget() bool { return t.emitter != nil && t.emitter.Sink.Traits.Checksums }

// planScan sets scan and fields to the columns that the emitter writes.
func (t *table) planScan() {
	inferred := t.def.Inferred
	positions := map[int]int{}
	for i, column := range inferred.Columns {
		if column.CopyOf != "" {
			continue
		}
		value := inferred.ValueIndex(i)
		if inferred.Columns[value].AsText && strings.HasSuffix(column.Type, "[]") { // the text has the bounds too
			column.Type = "VARCHAR"
		}
		positions[i] = len(t.fields)
		t.scan.Columns = append(t.scan.Columns, column)
		t.fields = append(t.fields, t.relation.Schema.Field(value).Name)
	}
	for _, i := range t.relation.Key {
		t.scan.Key = append(t.scan.Key, positions[i])
	}
}

// withoutRowID returns a keyless table as its source has it.
func (t *table) withoutRowID() *table {
	plain, at := *t, t.scan.Key[0]
	plain.scan = descriptor.ChecksumScan{Columns: slices.Delete(slices.Clone(t.scan.Columns), at, at+1)}
	plain.fields = slices.Delete(slices.Clone(t.fields), at, at+1)
	return &plain
}

// onlyKey returns a table whose source and target are read without their other columns.
func (t *table) onlyKey() *table {
	narrow := *t
	narrow.scan = descriptor.ChecksumScan{}
	for i, at := range t.scan.Key {
		narrow.scan.Columns = append(narrow.scan.Columns, t.scan.Columns[at])
		narrow.scan.Key = append(narrow.scan.Key, i)
	}
	return &narrow
}

func (t *table) mirror() ident.Ref {
	return ident.Ref{Domain: t.ref.Domain, Kind: ident.KindMirror, Name: t.def.MemberOf}
}

// checkCurrent returns an error if the domain has stopped, or the table or its target has changed.
func (t *table) checkCurrent() error {
	now, err := t.resolve(t.ref)
	if err != nil {
		return err
	}
	if now.def.Compiled.Serial != t.def.Compiled.Serial || now.targetVersion() != t.targetVersion() {
		return errRedefined
	}
	return nil
}

// targetVersion changes whenever a change of the domain makes the emitter connect again.
func (t *table) targetVersion() string {
	if t.emitter == nil {
		return ""
	}
	return fmt.Sprint(t.domain.Generation, t.emitter.Client.Fingerprint, t.emitter.Sink.TargetID, *t.emitter.Sink.Target)
}

// readPage reads up to limit rows of the source or the target.
func (t *table) readPage(ctx context.Context, from side, cursor []byte, limit int) (descriptor.ChecksumPage, error) {
	ctx, cancel := osclock.WithTimeout(ctx, pageTimeout)
	defer cancel()
	scan := t.scan
	scan.Target, scan.Cursor, scan.Limit = from == sideTarget, cursor, limit
	if scan.Target {
		e := t.emitter
		return t.Connectors.Checksum(ctx, t.domain.Name, e.Sink.Kind, e.Client.Config, e.Sink.Options, scan)
	}
	return t.Connectors.Checksum(ctx, t.domain.Name, t.source.Kind, t.source.Client, t.source.Options, scan)
}

// A collector receives entries of package rowsum, which are valid only during the call.
type collector func(from side, entries []byte) error

// readAll reads the source or the target. It returns the LogPosition of the last page.
func (t *table) readAll(ctx context.Context, from side, collect collector) (logPosition uint64, _ error) {
	t.state.scans.Add(1)
	defer t.state.scans.Add(-1)
	var cursor []byte
	limit := pageRows
	for attempt := range osclock.Attempts(ctx, 0) {
		began := osclock.Mono()
		page, err := t.readPage(ctx, from, cursor, limit)
		switch {
		case err != nil:
		case page.Unreadable != "":
			err = suspendedError(page.Unreadable)
		case len(t.scan.Key) == 0:
			err = rowsum.ExpandBuckets(page.Entries, func(entries []byte) error { return collect(from, entries) })
		default:
			err = collect(from, page.Entries)
		}
		t.state.progress.Add(1)
		if err != nil || len(page.Cursor) == 0 {
			return page.LogPosition, err
		}
		cursor = page.Cursor
		took := osclock.Mono().Sub(began)
		limit = nextPageRows(limit, page.Entries, took)
		attempt.Interval = 0
		if t.state.urgent.Load() == 0 {
			limit = min(limit, pageRows)
			attempt.Interval = idleFactor * took
		}
	}
	return 0, context.Cause(ctx)
}

// nextPageRows returns the limit for the page after one with the given entries. Each page costs a
// connection and a query of the catalog, and one that its connector cuts short wastes the other rows.
func nextPageRows(limit int, entries []byte, took time.Duration) int {
	rows := 0
	_ = eachEntry(entries, func([]byte, uint64) error { // they have been decoded before
		rows++
		return nil
	})
	if rows == limit && took < quickPage && len(entries) < rowsum.MaxPageBytes/4 {
		return 2 * limit
	}
	return max(rows, 1)
}

// storedReader reads the rows of the stored table, and then its changes.
type storedReader struct {
	query.Rows
	encoder *rowsum.Encoder
	entries []byte
	// side is that of the next row. It becomes sideChanged at the end of the first epoch.
	side  side
	epoch epoch.Number
}

// readStored collects the rows of an epoch that has all changes so far. The caller closes the result.
func (t *table) readStored(ctx context.Context, as side, collect collector) (*storedReader, error) {
	rows, err := t.Engine.QueryStore().Subscribe(ctx, t.domain, query.Scan{Relation: t.ref.Name, Fields: t.fields})
	if err != nil {
		return nil, err
	}
	r := &storedReader{Rows: rows, encoder: rowsum.NewEncoder(t.scan), side: as}
	for r.side != sideChanged {
		if err := r.readBatch(ctx, collect); err != nil {
			r.Close()
			return nil, err
		}
		t.state.progress.Add(1)
	}
	return r, nil
}

func (r *storedReader) readBatch(ctx context.Context, collect collector) error {
	record, err := r.Next(ctx)
	if err != nil {
		return err
	}
	epochs, ops, columns := record.Column(0).(*array.Int64), record.Column(1).(*array.String), record.Columns()[2:]
	r.entries = r.entries[:0]
	for row := range ops.Len() {
		if ops.Value(row) != "commit" {
			r.entries = r.encoder.AppendRow(r.entries, columns, row)
		} else if r.side != sideChanged {
			if err := collect(r.side, r.entries); err != nil {
				return err
			}
			r.entries = r.entries[:0]
			r.side, r.epoch = sideChanged, epoch.Number(epochs.Value(row))
		}
	}
	return collect(r.side, r.entries)
}

// during collects the changes of the table while f runs.
func (r *storedReader) during(ctx context.Context, collect collector, f task) error {
	finished := errors.New("finished")
	follow := func(ctx context.Context) (err error) {
		for err == nil {
			err = r.readBatch(ctx, collect)
		}
		return err
	}
	err := runAll(ctx, follow, func(ctx context.Context) error { return cmp.Or(f(ctx), finished) })
	if errors.Is(err, finished) {
		return nil
	}
	return err
}
