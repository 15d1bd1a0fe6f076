// SPDX-License-Identifier: Apache-2.0

package oneshot

import (
	"context"
	"hash/crc32"
	"io"
	"slices"

	"github.com/nervix-go/nervix/host/control/preflight"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/operator/joinfilter"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/sqlscript"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// A join need not store a row that can never find a match; see package joinfilter. Without --data, no table gets
// rows after its end. With it, that holds for a table over one Parquet file as long as its definition stays: the
// file cannot grow, and resetRewritten computes the query again if it changes. The ledger records the definitions
// on which a query has relied, and a run with other ones drops the query first.

// planTableOrder sets s.order if the domain of the script has never run.
func (s *sqlRun) planTableOrder(state *registry.State) {
	if len(s.Catalogs) != 1 || len(state.Domains) > 0 {
		return
	}
	definitions := s.Catalogs[0]
	if len(slices.Collect(definitions.OfKind(ident.KindJoiner))) == 0 {
		return
	}
	// Rows still leave a pacer or a guest after their table has been read.
	for _, kind := range []ident.Kind{ident.KindPacer, ident.KindFunction} {
		for range definitions.OfKind(kind) {
			return
		}
	}
	// Only final rows can be computed again unnoticed, and a view with a name may later run on a server.
	isNamed := func(view ast.Definition) bool { return !sqlscript.IsImplied(view) }
	disposable := s.CreateOutput != "" && s.Repeatable &&
		!slices.ContainsFunc(slices.Collect(definitions.OfKind(ident.KindView)), isNamed)

	s.order = map[ident.Name]joinfilter.Input{}
	for def := range definitions.OfKind(ident.KindTable) {
		t := s.newInputTable(definitions, def)
		if t == nil || t.keyed {
			continue
		}
		input := joinfilter.Input{Bytes: s.bytesOf(t)}
		fixed := disposable && t.source.Parquet && !fileroot.IsGlob(t.source.Pattern) && s.canReset(t, nil)
		input.Final = s.inputs.data == "" || fixed
		if input.Bytes > 0 { // otherwise START reports the missing file
			s.order[t.ref.Name] = input
		}
		if fixed && s.inputs.data != "" {
			s.inputs.records[joinedKey(s.View)] = inputRecord{Script: s.sourcesChecksum()}
		}
	}
}

// bytesOf returns the current size of the files of a table.
func (s *sqlRun) bytesOf(t *inputTable) int64 {
	return preflight.Source{Root: t.source.Root, Path: t.source.Pattern}.Bytes(s.FileRoot)
}

// joinedKey is the key in the ledger of a query that may have dropped rows. Its record has only Script, which is
// the sourcesChecksum.
func joinedKey(query ident.Ref) string { return string(query.Domain) + "." + string(query.Name) }

// sourcesChecksum identifies the definitions that decide which files the tables read.
func (s *sqlRun) sourcesChecksum() uint32 {
	sum := crc32.NewIEEE()
	for _, statement := range s.Statements {
		switch def := statement.Stmt.(type) {
		case *ast.CreateView, *ast.CreateEmitter:
		default:
			_, _ = io.WriteString(sum, print.Statement(def)) // a hash accepts all writes
		}
	}
	return sum.Sum32()
}

// lacksRowsIn reports whether the stored query is in a domain, and may have dropped rows that the tables of this
// script would match. s may be nil.
func (s *sqlRun) lacksRowsIn(domain ident.Domain) bool {
	if s == nil || s.View.Domain != domain {
		return false
	}
	record, relied := s.inputs.records[joinedKey(s.View)]
	return relied && record.Script != s.sourcesChecksum()
}

// prepareJoins drops the stored query if it may lack rows, so that applying the script creates it again. It must
// precede resetRewritten, which stores the ledger.
func (r *fileRun) prepareJoins(ctx context.Context) error {
	s, state := r.sql, r.node.Control().State()
	if s == nil {
		return nil
	}
	if d := state.Domains[s.View.Domain]; d != nil && s.lacksRowsIn(d.Name) {
		if err := r.dropQuery(ctx, d); err != nil {
			return err
		}
		delete(s.inputs.records, joinedKey(s.View))
	}
	s.planTableOrder(state)
	return nil
}
