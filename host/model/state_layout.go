// SPDX-License-Identifier: Apache-2.0

package model

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/aggregate"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// Whether keyed state survives a change is decided once, by convertState. The result is stored with the
// definition as a StateConversion, or else reported as a StateLoss. An operator converts state for which
// its plan has conversions, and resets all other state that was stored under another fingerprint.

const (
	// minConversions is how many conversions are kept although the domain has run since. A subtask may
	// not have finished applying them.
	minConversions = 64
	// maxConversionBytes bounds the stored conversions of an operator whose domain stays stopped.
	maxConversionBytes = 1 << 20
)

// StateShape is the short form of Node.State that is stored with the state. It is never zero.
type StateShape uint64

// Shape returns the short form of Node.State.
func (n *Node) Shape() StateShape { return StateShape(binary.LittleEndian.Uint64(n.State[:]) | 1) }

// StateConversion describes how to rewrite the values of keyed state for a change of its definition.
// Keys and timers stay as they are. Its JSON form is part of the stored format.
type StateConversion struct {
	From StateShape `json:"from,string"`
	To   StateShape `json:"to,string"`
	// Rows has a mapping for each schema of stored rows: two for a correlator, one for a reorderer or relay.
	Rows []rowcodec.Mapping `json:"rows,omitempty"`
	// Layouts replaces Rows for a table with RowLayouts.
	Layouts *LayoutChange `json:"layouts,omitempty"`
	// Aggregates is set for a window.
	Aggregates *aggregate.Mapping `json:"aggregates,omitempty"`
	// Starts is the number of successful starts of the domain before the change.
	Starts uint64 `json:"starts,omitempty"`
}

// ConversionsFrom returns the conversions that lead from a shape to that of the plan, in order. ok is
// false if state of that shape must be reset.
func (n *Node) ConversionsFrom(shape StateShape) (steps []StateConversion, ok bool) {
	if shape == n.Shape() {
		return nil, true
	}
	for i, c := range slices.Backward(n.Conversions) {
		if c.From == shape {
			return n.Conversions[i:], n.Conversions[len(n.Conversions)-1].To == n.Shape()
		}
	}
	return nil, false
}

// KeepsStateOf reports whether the operator continues with the keyed state of an earlier plan.
func (n *Node) KeepsStateOf(old *Node) bool {
	_, ok := n.ConversionsFrom(old.Shape())
	return ok
}

// storageInfo is the content of ast.Create.StorageInfo.
type storageInfo struct {
	// Retired is set in a retired emitter. It must stay the first member; see retired.HasRecord.
	Retired *retired.Record `json:"retired,omitempty"`
	// Fields has the storage names of a schema's fields that differ from their names.
	Fields map[ident.Name]ident.Name `json:"fields,omitempty"`
	// Conversions has the latest changes that kept the state since it was last reset, the oldest first.
	Conversions []StateConversion `json:"conversions,omitempty"`
	// Guest has the fields that the guest of a WASM processor knows, if they are not the actual ones.
	Guest guestFields `json:"guest,omitzero"`
	// OriginalGroup is set for some ingestors; see the function of that name.
	OriginalGroup string `json:"original_group,omitzero"`
	// Target is set for some emitters; see countTargetResets.
	sinkid.Target
}

// storageInfoOf returns what is stored with a definition. Malformed text counts as none, so that the
// state is reset rather than misread.
func storageInfoOf(def ast.Definition) (info storageInfo) {
	text := def.Head().StorageInfo
	if text == "" || json.Unmarshal([]byte(text), &info) != nil {
		return storageInfo{}
	}
	return info
}

func (info storageInfo) encode() string {
	if len(info.Fields) == 0 && len(info.Conversions) == 0 && len(info.Guest.Input) == 0 && info.OriginalGroup == "" &&
		info.Target == (sinkid.Target{}) && info.Retired == nil {
		return ""
	}
	text, _ := json.Marshal(info) // none of its types can fail
	return string(text)
}

// withStorageInfo returns def, or a copy of it if its StorageInfo is not text.
func withStorageInfo(def ast.Definition, text string) ast.Definition {
	if def.Head().StorageInfo != text {
		def = astutil.Clone(def)
		def.Head().StorageInfo = text
	}
	return def
}

// stateLayout has the parts from which Node.State is computed, except for the branch.
type stateLayout struct {
	// meaning describes the clauses that decide where rows are stored: keys, predicate or window shape.
	meaning string
	// functions has a line for each UDF whose results are stored.
	functions string
	rows      []*types.Schema
	// history is ResultTable.Layouts.
	history *RowLayouts
	// aggregates is nil except for windows. required lists the calls whose result must not be null.
	aggregates *aggregate.Set
	required   []aggregate.Use
}

// storedBranch describes a branch, which may be nil, for the fingerprints that are stored.
func storedBranch(b *Branch) string {
	if b == nil {
		return ""
	}
	return "\nbranch " + string(b.StorageName()) + " " + b.Schema.StoredFingerprint().String()
}

// convertState compares two plans of an operator whose State differs. It returns how to convert the
// state, or else why that is impossible.
func convertState(old, next *Node) (c StateConversion, resetReason string) {
	from, to := old.layout, next.layout
	switch {
	case storedBranch(old.Branch) != storedBranch(next.Branch):
		return c, "its branch changes"
	case from.meaning != to.meaning:
		return c, resettingClause(next.Ref.Kind) + " changes"
	}

	c = StateConversion{From: old.Shape(), To: next.Shape()}
	if to.history != nil {
		c.Layouts = &LayoutChange{From: from.history.current(), To: to.history.Current}
		return c, ""
	}
	for i := range to.rows {
		mapping, reason := mapRows(from.rows[i], to.rows[i])
		if reason != "" {
			return c, reason
		}
		c.Rows = append(c.Rows, mapping)
	}
	if to.aggregates != nil {
		c.Aggregates = to.aggregates.MappingFrom(from.aggregates)
		if c.Aggregates.Adds() && c.Aggregates.Removes() {
			return c, "an aggregate or the type of its argument changes"
		}
		for _, use := range to.required {
			if use.NullAfter(from.aggregates) {
				return c, "the added " + use.Function + " has no value for the rows so far; " +
					"to keep the state, assign it directly to an OPTIONAL field"
			}
		}
	}
	// An added or removed aggregate may add or remove functions. A changed function does both, because
	// its line is a hash of its name and content.
	if !hasLines(from.functions, to.functions) && !hasLines(to.functions, from.functions) {
		return c, "a function whose results it stores changes"
	}
	return c, ""
}

// resettingClause names the clause that stateLayout.meaning describes.
func resettingClause(kind ident.Kind) string {
	if storesRows(kind) && !EmitsOnReset(kind) {
		return "its definition or the schema of its input"
	}
	for _, c := range ast.KindOf(kind).Clauses {
		if c.Resets && c.Words != "" {
			return c.Words
		}
	}
	return "the shape of the window"
}

// hasLines reports whether text has every line of part.
func hasLines(text, part string) bool {
	for line := range strings.SplitSeq(part, "\n") {
		if !strings.Contains(text, line) {
			return false
		}
	}
	return true
}

// fieldIdentity returns what pairs the fields of rows before and after a change: the storage name, or the
// name if the rows move to another schema.
func fieldIdentity(old, next *types.Schema) func(types.Field) ident.Name {
	if old.Name() != next.Name() {
		return func(f types.Field) ident.Name { return f.Name }
	}
	return types.Field.StoredAs
}

// mapRows returns how to convert stored rows to another schema, or else why that is impossible.
func mapRows(old, next *types.Schema) (m rowcodec.Mapping, resetReason string) {
	identity := fieldIdentity(old, next)
	index := make(map[ident.Name]int, old.Len())
	for i, f := range old.Fields() {
		index[identity(f)] = i
		m.Columns = append(m.Columns, rowcodec.EncodingOf(f.Type.Arrow()))
	}
	for _, f := range next.Fields() {
		source, existed := index[identity(f)]
		field := "field " + string(f.Name)
		switch {
		case !existed && !f.Optional:
			return m, "its stored rows have no value for the new " + field + "; to keep them, make it OPTIONAL"
		case !existed:
			source = -1
		case !old.Field(source).Type.Equal(f.Type):
			return m, "the type of " + field + " changes"
		case old.Field(source).Optional && !f.Optional:
			return m, field + " is no longer OPTIONAL"
		}
		m.Sources = append(m.Sources, source)
	}
	return m, ""
}
