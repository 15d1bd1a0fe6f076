// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"crypto/sha256"
	"encoding/json"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// layoutID is the start of the SHA-256 of an encoded changeLayout.
type layoutID [8]byte

// changeLayout describes the plan under which a change became pending, so that the change can be
// retried after the emitter or its view was edited. It is stored.
type changeLayout struct {
	// Table, Backfill and Key are those of model.Changes, and Sink is model.Emitter.SinkHash.
	Table    ident.Name     `json:"table"`
	Backfill string         `json:"backfill"`
	Key      []int          `json:"key"`
	Sink     uint64         `json:"sink"`
	Columns  []layoutColumn `json:"columns"`
}

type layoutColumn struct {
	// Relay is the materialized relay that the column was read from. It is empty for the view's own.
	Relay    ident.Name        `json:"relay,omitempty"`
	Name     ident.Name        `json:"name"`
	Type     string            `json:"type"`
	Optional bool              `json:"optional,omitempty"`
	Encoding rowcodec.Encoding `json:"encoding"`
}

// layoutOf returns the layout and the schema of the batches that an emitter receives.
func layoutOf(plan *model.Emitter) (*changeLayout, *arrow.Schema) {
	changes := plan.Changes
	layout := &changeLayout{Table: changes.Table, Backfill: changes.Backfill, Key: changes.Key, Sink: plan.SinkHash()}
	add := func(relay ident.Name, schema *types.Schema) {
		for _, f := range schema.Fields() {
			layout.Columns = append(layout.Columns, layoutColumn{
				Relay: relay, Name: f.StoredAs(), Type: f.Type.String(), Optional: f.Optional,
				Encoding: rowcodec.EncodingOf(f.Type.Arrow()),
			})
		}
	}
	add("", plan.InputSchema)
	if len(plan.Dependencies) == 0 {
		return layout, plan.InputSchema.Arrow()
	}
	var state []arrow.Field
	for _, d := range plan.Dependencies {
		add(d.Relay.StorageName(), d.Relay.Schema)
		state = append(state, d.Relay.Schema.Arrow().Fields()...)
	}
	return layout, runtime.WithState(plan.InputSchema.Arrow(), state)
}

func (l changeLayout) encode() (layoutID, []byte) {
	text, _ := json.Marshal(l) // strings and numbers cannot fail
	sum := sha256.Sum256(text)
	return layoutID(sum[:]), text
}

func decodeLayout(text []byte) (l changeLayout, err error) {
	outside := func(column int) bool { return column < 0 || column >= len(l.Columns) }
	if json.Unmarshal(text, &l) != nil || slices.ContainsFunc(l.Key, outside) {
		return l, rowcodec.ErrMalformed
	}
	return l, nil
}

// layoutConversion decides what becomes of the changes of one layout under the current plan.
type layoutConversion struct {
	mapping rowcodec.Mapping
	// Changes that are not kept are obsolete.
	keepsUpserts, keepsDeletes bool
	// lacksValues means that the plan reads a column for which null cannot stand in.
	lacksValues bool
}

// conversionTo compares l with the current layout. parallel means that the emitter has subtasks.
func (l changeLayout) conversionTo(current *changeLayout, parallel bool) *layoutConversion {
	c := new(layoutConversion)
	sameType := func(from, to int) bool { return l.Columns[from].Type == current.Columns[to].Type }
	if !slices.EqualFunc(l.Key, current.Key, sameType) {
		return c
	}
	// A new result table or backfill sends all current rows, but no deletes. A new table can also
	// send a key to another subtask, whose row a delete from this one must not remove.
	sameTable, sameBackfill := l.Table == current.Table, l.Backfill == current.Backfill
	c.keepsUpserts = sameTable && sameBackfill
	c.keepsDeletes = (sameBackfill || l.Sink == current.Sink) && (sameTable || !parallel)

	for _, column := range l.Columns {
		c.mapping.Columns = append(c.mapping.Columns, column.Encoding)
	}
	for i, column := range current.Columns {
		source := slices.IndexFunc(l.Columns, func(old layoutColumn) bool {
			return old.Relay == column.Relay && old.Name == column.Name && old.Type == column.Type
		})
		if at := slices.Index(current.Key, i); at >= 0 && source < 0 {
			source = l.Key[at]
		} else if at >= 0 && source != l.Key[at] { // the view has another key, of the same types
			return new(layoutConversion)
		}
		c.lacksValues = c.lacksValues || source < 0 && (column.Relay != "" || !column.Optional)
		c.mapping.Sources = append(c.mapping.Sources, source)
	}
	return c
}

func (c *layoutConversion) keeps(change storedChange) bool {
	if change.deleted {
		return c.keepsDeletes
	}
	return c.keepsUpserts
}
