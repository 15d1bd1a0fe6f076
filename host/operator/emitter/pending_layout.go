// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// layoutID is the start of the SHA-256 of an encoded changeLayout.
type layoutID [8]byte

// changeLayout describes the plan under which a row became pending or was queued, so that it can be
// written after the emitter or its view was edited. It is stored.
type changeLayout struct {
	// Table, Backfill and Key are those of model.Changes, or zero without them. Sink is model.Emitter.SinkHash.
	Table    ident.Name     `json:"table"`
	Backfill string         `json:"backfill"`
	Key      []int          `json:"key"`
	Sink     uint64         `json:"sink"`
	Columns  []layoutColumn `json:"columns"`
	// Destination is the result of destinationOf. Release 0.5 left it empty.
	Destination string `json:"destination,omitempty"`

	// upserts means that the sink applies changes by key. It is known only for the current plan.
	upserts bool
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
	layout := &changeLayout{Sink: plan.SinkHash(), Destination: destinationOf(plan)}
	layout.upserts = plan.Sink.Traits.Changes == descriptor.ChangesUpserted
	if changes := plan.Changes; changes != nil {
		layout.Table, layout.Backfill, layout.Key = changes.Table, changes.Backfill, changes.Key
	}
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
		name := d.Relay.StorageName()
		if plan.Retired != nil {
			name = cmp.Or(plan.Retired.Originals[name].StorageName, name)
		}
		add(name, d.Relay.Schema)
		state = append(state, d.Relay.Schema.Arrow().Fields()...)
	}
	return layout, runtime.WithState(plan.InputSchema.Arrow(), state)
}

// destinationOf identifies the file, table or topic of an emitter, whichever client leads there and however
// its name is spelled.
func destinationOf(plan *model.Emitter) string {
	location := sinkid.UnqualifiedLocation(plan.Definition)
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%s %q", plan.Sink.Kind, location)))
}

// SameDestination reports whether two emitters write to the same place, provided that their clients lead to
// the same system.
func SameDestination(a, b *model.Emitter) bool {
	return a.Sink.Kind == b.Sink.Kind && slices.Equal(sinkid.Location(a.Definition), sinkid.Location(b.Definition))
}

func (l changeLayout) encode() (layoutID, []byte) {
	text, _ := json.Marshal(l) // strings and numbers cannot fail
	sum := sha256.Sum256(text)
	return layoutID(sum[:]), text
}

func (l changeLayout) id() layoutID {
	id, _ := l.encode()
	return id
}

// updating reports whether the rows are changes of an updating view.
func (l changeLayout) updating() bool { return l.Table != "" }

// keyColumns returns those columns of a batch that identify a row of the view.
func (l changeLayout) keyColumns(columns []arrow.Array) (key []arrow.Array) {
	for _, i := range l.Key {
		key = append(key, columns[i])
	}
	return key
}

// storeLayout adds a layout to tableLayouts, unless it is there.
func storeLayout(tables *keyed.Tables, branch keyed.Branch, layout *changeLayout) layoutID {
	id, encoded := layout.encode()
	if _, known := tables.Get(branch, tableLayouts, id[:]); !known {
		tables.Put(branch, tableLayouts, id[:], encoded)
	}
	return id
}

// readConversions adds to known the conversions from the stored layouts to the current one.
func readConversions(
	tables *keyed.Tables, branch keyed.Branch, known map[layoutID]*layoutConversion, current *changeLayout, parallel bool,
) (err error) {
	if int64(len(known)) == tables.Count(tableLayouts) {
		return nil
	}
	tables.Scan(branch, tableLayouts, nil, nil, false, func(key, value []byte) bool {
		var id layoutID
		copy(id[:], key)
		var layout changeLayout
		layout, err = decodeLayout(value)
		if err == nil {
			known[id] = layout.conversionTo(current, parallel)
		}
		return err == nil
	})
	return err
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
	// replaces means that the values of a column become null, because it has another type or perhaps another name.
	replaces bool
	// appliesDeletes means that the plan can write the deletes. Unlike keepsDeletes, it holds for another
	// destination too. sameSink means that the sink's settings are unchanged.
	appliesDeletes, sameSink bool
	// identical means that the rows need no mapping, and fromUpdating that they are changes.
	identical, fromUpdating bool
}

// losesValues reports whether a converted row would not be what the plan has to write.
func (c *layoutConversion) losesValues() bool { return c.lacksValues || c.replaces }

// conversionTo compares l with the current layout. parallel means that the emitter has subtasks.
func (l changeLayout) conversionTo(current *changeLayout, parallel bool) *layoutConversion {
	c := &layoutConversion{fromUpdating: l.updating(), identical: reflect.DeepEqual(l.Columns, current.Columns)}
	sameType := func(from, to int) bool { return l.Columns[from].Type == current.Columns[to].Type }
	c.sameSink = l.Sink == current.Sink
	if l.updating() != current.updating() || !slices.EqualFunc(l.Key, current.Key, sameType) {
		return c
	}
	// A new result table or backfill sends all current rows, but no deletes. A new table can also
	// send a key to another subtask, whose row a delete from this one must not remove.
	sameTable, sameBackfill := l.Table == current.Table, l.Backfill == current.Backfill
	c.keepsUpserts = sameTable && sameBackfill
	c.appliesDeletes = sameTable || !parallel
	// A table with another name may be the same one, and ignores the delete of a row that it lacks.
	mayHaveRows := sameBackfill || c.sameSink || l.Destination == current.Destination || current.upserts
	c.keepsDeletes = mayHaveRows && c.appliesDeletes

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
			return &layoutConversion{fromUpdating: true, sameSink: c.sameSink}
		}
		c.lacksValues = c.lacksValues || source < 0 && (column.Relay != "" || !column.Optional)
		c.replaces = c.replaces || source < 0 && slices.ContainsFunc(l.Columns, func(old layoutColumn) bool {
			return old.Relay == column.Relay && old.Name == column.Name
		})
		c.mapping.Sources = append(c.mapping.Sources, source)
	}
	if !l.updating() && slices.Contains(c.mapping.Sources, -1) { // nothing sends such rows again
		for old := range l.Columns {
			c.replaces = c.replaces || !slices.Contains(c.mapping.Sources, old)
		}
	}
	return c
}

func (c *layoutConversion) keeps(change storedChange) bool {
	if change.deleted {
		return c.keepsDeletes
	}
	return c.keepsUpserts
}

// queuedFate is what becomes of a queued row under the current plan.
type queuedFate uint8

const (
	writeRow queuedFate = iota
	// skipRow means that the view sends the row again, or that it concerns a former destination.
	skipRow
	// loseRow means that the sink needs the row and cannot get it.
	loseRow
)

// fateOf returns the fate of a queued row. No view sends a delete twice, so one is skipped only for another
// file or topic, or if both the key and the sink have changed.
func (c *layoutConversion) fateOf(deleted bool) queuedFate {
	switch keyChanged := c.mapping.Sources == nil; {
	case deleted && c.keepsDeletes, !deleted && c.keepsUpserts && !c.losesValues():
		return writeRow
	case deleted && (c.appliesDeletes || keyChanged && !c.sameSink), !deleted && c.fromUpdating && !c.keepsUpserts:
		return skipRow
	}
	return loseRow
}
