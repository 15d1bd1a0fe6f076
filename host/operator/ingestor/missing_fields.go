// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// missingFieldPrefix precedes the name of a field that some input lacks, where a decoder or a source of
// Parquet files lists that as unread input.
const missingFieldPrefix = "field "

// missingFielder is a codec.LayoutDecoder that knows which fields its layout cannot supply.
type missingFielder interface {
	// MissingFields returns the optional fields that are null in every row of the selected layout.
	MissingFields() []string
}

// reportMissingFields passes the fields that the decoder's layout lacks to g.reportMissing, if that is
// set. An ingestor lists them as unread input, and logs each once, however many files or epochs lack
// it. Those that directories supply are not missing.
func (g *group) reportMissingFields(decoder codec.Decoder, supplied []directoryField) {
	d, ok := decoder.(missingFielder)
	if !ok {
		return
	}
	const reason = "the CSV header or Avro schema of some input lacks it, so it is null there; check its spelling"
	var missing []string
	for _, name := range d.MissingFields() {
		field := strings.TrimPrefix(name, missingFieldPrefix)
		isSupplied := func(f directoryField) bool { return strings.EqualFold(field, f.Key) }
		switch {
		case slices.ContainsFunc(supplied, isSupplied):
		case g.reportMissing != nil:
			missing = append(missing, field)
		case g.i.lane != nil: // a Replayer has no lane
			g.i.reportUnread(name, reason)
			g.i.markMissingField(field, reason)
		}
	}
	if len(missing) > 0 {
		g.reportMissing(missing, reason)
	}
}

// missingFieldsOf calls yield for each field that a source reports as absent from its input.
func missingFieldsOf(n connector.Notice, yield func(field, reason string)) {
	for _, name := range n.Harmless {
		field, isField := strings.CutPrefix(name, missingFieldPrefix)
		if isField && n.Unread[name] != "" {
			yield(field, n.Unread[name])
		}
	}
}

// markMissingField marks the readers of a table that use a field which some input lacks. They keep the nulls,
// so the mark lasts until they are rebuilt or acknowledged. It counts once, however many rows lack the field.
func (i *instance) markMissingField(field, reason string) {
	if i.config.Losses == nil || i.config.FieldReaders == nil {
		return
	}
	// The table can get further readers whenever the graph changes.
	changedAt := i.config.ChangedAt()
	if markedAt, marked := i.losses.missingFields[field]; marked && markedAt == changedAt {
		return
	}
	if i.losses.missingFields == nil {
		i.losses.missingFields = make(map[string]int64)
	}
	i.losses.missingFields[field] = changedAt

	cause := "TABLE " + string(i.config.Table) + ", column `" + field + "`: " + reason
	column, readers := i.config.FieldReaders(ident.Name(field))
	for _, reader := range readers {
		i.recordLossOf(reader, loss.Update{Op: loss.AddMissingColumn, Event: loss.Event{Cause: cause}, Column: column})
	}
}

// markMissingColumns keeps each captured table marked while its source table lacks one of its columns. It
// must follow the update of i.notices.
func (i *instance) markMissingColumns(n connector.Notice) {
	// A mark from an earlier epoch stays until the source has had the time to repeat its notices.
	unread := &i.losses.unread
	if !i.capturesTables() || len(n.Unread) == 0 && (unread.columnsRecorded || len(n.CaughtUp) == 0) {
		return
	}
	var tables []descriptor.CapturedTable
	if json.Unmarshal([]byte(i.plan.Source.Options[descriptor.TablesOption]), &tables) != nil {
		return
	}
	unread.columnsRecorded = true
	for index, table := range tables {
		update := loss.Update{Op: loss.SetUnread, Source: xxh3.HashString("missing column")}
		for _, column := range slices.Backward(table.Columns) {
			name := descriptor.MissingColumn(table.Source, column.Name)
			if reason := i.notices.unread[name]; reason != "" {
				update.Cause = name + ": " + reason
			}
		}
		i.recordLoss(index, update)
	}
}
