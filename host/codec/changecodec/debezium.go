// SPDX-License-Identifier: Apache-2.0

package changecodec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Column is a field of the rows in Debezium events.
type Column struct {
	types.Field
	Key bool
	// Date marks a DATETIME that is a DATE in SQL.
	Date bool
	// Operand means that another column is computed from it, so that it must not be omitted.
	Operand bool
	// Decimals is how events without a schema write decimals.
	Decimals DecimalMode

	// sawBase64 is set once a value has shown that the producer does not write decimals as text.
	sawBase64 bool
	// evidence sums up the values that were read as text.
	evidence DecimalEvidence
	// rowWidth is the number of members in the last row that had the column.
	rowWidth int
	// memberPrefix precedes its value in a flat JSON object.
	memberPrefix string
}

// NewDebezium returns a decoder of Debezium's change events, whole or flattened. They are in JSON, with
// or without their schema, or in Avro while a layout is selected. changes must decode flat JSON objects
// into the Schema of the columns.
func NewDebezium(changes codec.Decoder, columns []Column) codec.LayoutDecoder {
	columns = slices.Clone(columns)
	for i := range columns {
		columns[i].memberPrefix = "," + string(jsontext.AppendString(nil, columns[i].External())) + ":"
	}
	return &debezium{changes: changes, columns: columns}
}

type debezium struct {
	changes codec.Decoder
	columns []Column
	options codec.Options
	avro    avroWriters
	// jsonSchema is parsed from schemaText, the last schema in a JSON event.
	schemaText []byte
	jsonSchema *connectSchema

	// These fields describe the current event. rowSchema is nil if it has no schema.
	event, before, after, source object
	rowSchema                    *connectSchema
	// texts has its changes as flat JSON objects, and nulled a message for each value that they lack.
	texts  [][]byte
	nulled []string

	// evidence is the greatest of all columns, because a producer has one mode for decimals.
	evidence DecimalEvidence
	// foundMode means that this call of Decode has learned how ambiguous decimals are written.
	foundMode bool

	converted, text, omitted []byte // working memory
	validator                jsoncodec.Validator
}

// Configure passes on the options.
func (d *debezium) Configure(o codec.Options) {
	d.options = o
	codec.Configure(d.changes, o)
}

// SetLayout implements codec.LayoutDecoder.
func (d *debezium) SetLayout(layout []byte) { d.avro.selectLayout(layout) }

// Decode implements codec.Decoder.
func (d *debezium) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	if rows == nil {
		rows = jsontext.AllRows(payloads.Len())
	}
	texts := array.NewBinaryBuilder(mem, arrow.BinaryTypes.Binary)
	defer texts.Release()
	var sources []int32
	var rejects, nulled []codec.Reject // by payload and by text
	read := 0
	d.foundMode = false
	for ; read < len(rows) && texts.DataLen() < jsontext.CallBytes && texts.Len() < codec.GroupRows-1; read++ {
		if err := d.translate(payloads.Value(int(rows[read]))); err != nil {
			rejects = append(rejects, codec.Reject{Row: rows[read], Reason: codec.Type, Text: err.Error()})
			continue
		}
		for _, text := range d.texts {
			texts.Append(text)
			sources = append(sources, rows[read])
		}
		for _, message := range d.nulled {
			nulled = append(nulled, codec.Reject{Row: int32(texts.Len() - 1), Reason: codec.Type, Text: message})
		}
	}
	if d.foundMode { // that also applies to the earlier events of this call
		return d.Decode(mem, payloads, rows)
	}
	column := texts.NewBinaryArray()
	defer column.Release()
	decoded, err := d.changes.Decode(mem, column, nil)
	if err != nil {
		return decoded, err
	}
	for _, r := range nulled {
		if _, kept := slices.BinarySearch(decoded.Rows, r.Row); kept {
			decoded.Nulled = append(decoded.Nulled, r)
		}
	}
	slices.SortStableFunc(decoded.Nulled, func(a, b codec.Reject) int { return cmp.Compare(a.Row, b.Row) })
	jsontext.Restore(&decoded, sources, rows, read, rejects)
	return decoded, nil
}

var errEnvelope = errors.New(`the payload is not a Debezium event: it needs either "before", "after" and ` +
	`an "op" of c, r, u, d or t, or the columns of the key; events in Avro need schema.registry.url in the client`)

// translate sets d.texts and d.nulled for a payload. Its errors quote no value.
func (d *debezium) translate(payload []byte) error {
	d.text = d.text[:0]
	d.texts = d.texts[:0]
	d.nulled = d.nulled[:0]
	text, schema, err := d.unwrap(payload)
	switch {
	case err != nil:
		return err
	case string(text) == "null":
		d.source.parse(nil)
		return d.addChange(descriptor.OpTombstone, OtherEvent, &object{})
	case d.isFlattened():
		d.rowSchema = schema
		return d.translateFlattened()
	}
	d.rowSchema = cmp.Or(schema.field("after"), schema.field("before"))
	return d.translateEnvelope()
}

// unwrap parses a payload into d.event. It returns the JSON of the event, which is null for a tombstone,
// and its schema, if it has one.
func (d *debezium) unwrap(payload []byte) (text []byte, schema *connectSchema, err error) {
	switch writer := d.avro.current; {
	case string(payload) == descriptor.Tombstone:
		return []byte("null"), nil, nil
	case writer != nil && writer.err != nil:
		return nil, nil, writer.err
	case writer != nil:
		d.converted, err = writer.root.AppendJSON(d.converted[:0], payload)
		d.event.parse(d.converted)
		return d.converted, writer.schema, err
	case d.validator.Validate(payload) != nil && !json.Valid(payload): // the faster check is also stricter
		return nil, nil, errEnvelope
	}
	d.event.parse(payload)
	text = d.event.get("payload")
	if text == nil || d.event.get("op") != nil || d.isFlattened() {
		return bytes.TrimSpace(payload), nil, nil
	}
	if schemaText := d.event.get("schema"); !bytes.Equal(schemaText, d.schemaText) {
		d.schemaText = bytes.Clone(schemaText)
		d.jsonSchema = nil
		_ = json.Unmarshal(schemaText, &d.jsonSchema) // a value whose type is needed and unknown fails by itself
	}
	d.event.parse(text)
	return text, d.jsonSchema, nil
}

// isFlattened reports whether d.event is a row. A row may have columns that are named like the members of
// an envelope. A CloudEvent has an id, but is not a row.
func (d *debezium) isFlattened() bool {
	e := &d.event
	if isObject(e.get("after")) || isObject(e.get("before")) || e.get("specversion") != nil {
		return false
	}
	if isObject(e.get("source")) && e.get("op") != nil || d.isTransactionBoundary() {
		return false
	}
	return slices.ContainsFunc(DeleteMarkers, func(name string) bool { return e.get(name) != nil }) ||
		!d.anyKeyValue(e, func(value []byte) bool { return value == nil })
}

// isTransactionBoundary reports whether d.event is the BEGIN or END of a transaction, which has an id.
func (d *debezium) isTransactionBoundary() bool {
	return d.event.get("data_collections") != nil && d.event.get("event_count") != nil && d.event.get("status") != nil
}

func (d *debezium) translateFlattened() error {
	row := &d.event
	flattenedSource(&d.source, row)
	if isFlattenedDelete(row) {
		return d.addChange(descriptor.OpDelete, d.kindOf(row), row)
	}
	switch string(row.get("__op")) {
	case `"t"`:
		return d.addChange(descriptor.OpTruncate, OtherEvent, &object{})
	case `"c"`:
		return d.addChange(descriptor.OpUpsert, Creation, row)
	case `"u"`:
		return d.addChange(descriptor.OpUpsert, OldKeyUnknown, row)
	case `"r"`:
		return d.addChange(descriptor.OpUpsert, d.kindOfRead(), row)
	}
	return d.addChange(descriptor.OpUpsert, OtherEvent, row)
}

func (d *debezium) translateEnvelope() error {
	hasBefore := d.before.parse(d.event.get("before"))
	hasAfter := d.after.parse(d.event.get("after"))
	d.source.parse(d.event.get("source"))
	switch op := string(unquote(d.event.get("op"))); {
	case op == "t":
		return d.addChange(descriptor.OpTruncate, OtherEvent, &object{})
	case op == "m" && isObject(d.event.get("source")), len(d.event.members) == 1 && d.event.get("ts_ms") != nil:
		return nil // a logical message or a heartbeat changes no row
	case op == "" && d.isTransactionBoundary():
		return nil
	case op == "d" && (hasBefore || d.event.get("before") != nil): // if that is null, the record key finds the row
		return d.addChange(descriptor.OpDelete, d.kindOf(&d.before), &d.before)
	case !hasAfter || op != "c" && op != "r" && op != "u":
		return errEnvelope
	case d.changesKey():
		if err := d.addChange(descriptor.OpRekey, d.kindOf(&d.before), &d.before); err != nil {
			return err
		}
		return d.addChange(descriptor.OpUpsert, Creation, &d.after)
	case op == "c":
		return d.addChange(descriptor.OpUpsert, Creation, &d.after)
	case op == "r":
		return d.addChange(descriptor.OpUpsert, d.kindOfRead(), &d.after)
	case op == "u" && d.anyKeyValue(&d.before, isAbsent):
		return d.addChange(descriptor.OpUpsert, OldKeyUnknown, &d.after)
	}
	return d.addChange(descriptor.OpUpsert, OtherEvent, &d.after)
}

// kindOfRead returns the kind of an event with the operation r. An incremental snapshot runs while Debezium
// follows the log, so it is no sign of missed changes.
func (d *debezium) kindOfRead() EventKind {
	if string(d.source.get("snapshot")) == `"incremental"` {
		return OtherEvent
	}
	return SnapshotRead
}

// kindOf returns the kind of an event that deletes a row.
func (d *debezium) kindOf(old *object) EventKind {
	if d.anyKeyValue(old, isDefault) {
		return OldKeyUnknown
	}
	return OtherEvent
}

func (d *debezium) anyKeyValue(row *object, test func(value []byte) bool) bool {
	for i := range d.columns {
		if c := &d.columns[i]; c.Key && test(row.column(c).value) {
			return true
		}
	}
	return false
}

func (d *debezium) changesKey() bool {
	for i := range d.columns {
		c := &d.columns[i]
		if !c.Key {
			continue
		}
		if old := d.before.column(c).value; !isAbsent(old) && !bytes.Equal(old, d.after.column(c).value) {
			return true
		}
	}
	return false
}

const unavailableText = "__debezium_unavailable_value"

// unavailable has the forms of Debezium's placeholder for an unchanged large value.
var unavailable = func() []string {
	const (
		text    = `"` + unavailableText + `"`
		binary  = `"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="`
		hex     = `"5f5f646562657a69756d5f756e617661696c61626c655f76616c7565"`
		uuid    = `"b68a35a7-17ad-35b3-af2a-ae46edb4545a"` // version 3, of the text
		numbers = "95,95,100,101,98,101,122,105,117,109,95,117,110,97,118,97,105,108,97,98,108,101,95,118,97,108,117,101"
		hstore  = "{" + text + ":" + text + "}"
	)
	forms := []string{text, binary, hex, hstore, strconv.Quote(hstore)}
	for _, elements := range []string{text, binary, hex, uuid, numbers, strings.ReplaceAll(numbers, ",", ".0,") + ".0"} {
		forms = append(forms, "["+elements+"]")
	}
	return forms
}()

func isUnavailable(value []byte) bool {
	return len(value) > len(unavailableText) &&
		slices.ContainsFunc(unavailable, func(placeholder string) bool { return string(value) == placeholder })
}

func omittedOperand(c *Column) error {
	return fmt.Errorf("the event omits the unchanged large value of %s, from which a column is computed; "+
		"compute that column in a view", c.External())
}

// isRenamed reports whether a row lacks a column that an earlier row had, although it has no fewer members.
// A narrower row is from before the column was added or after it was dropped. found is the row's member for
// the column. Events without a source or schema are not from Debezium, and may leave out their nulls.
func (d *debezium) isRenamed(c *Column, row *object, found member) bool {
	if found.value != nil {
		c.rowWidth = len(row.members)
		return false
	}
	hasAllColumns := d.rowSchema != nil || len(d.source.members) > 0
	return hasAllColumns && c.rowWidth > 0 && len(row.members) >= c.rowWidth
}

// addChange adds one change to d.texts. All but upserts have only the key.
func (d *debezium) addChange(op int64, kind EventKind, row *object) error {
	text := strconv.AppendInt(append(d.text, `{"`+descriptor.ChangeOp+`":`...), op, 10)
	omitted := d.omitted[:0]
	for i := range d.columns {
		c := &d.columns[i]
		if op != descriptor.OpUpsert && !c.Key {
			continue
		}
		m := row.column(c)
		if op == descriptor.OpUpsert && d.isRenamed(c, row, m) {
			err := fmt.Errorf("the column %s is no longer in the events, and another one has appeared; "+
				"if it was renamed, declare it under its new name", c.External())
			if !d.options.NullsInvalid(i) {
				return err
			}
			d.nulled = append(d.nulled, err.Error())
		}

		// A column that the text lacks is decoded as null. If it is also named in omitted, the table
		// keeps its stored value.
		if isAbsent(m.value) {
			continue
		}
		if isUnavailable(m.value) {
			if c.Operand {
				return omittedOperand(c)
			}
			omitted = append(append(omitted, c.Name...), ',')
			continue
		}

		// A value can reveal how decimals are written. foundMode then makes Decode start again.
		sawBase64 := c.sawBase64
		value, err := c.convert(m.value, c.Type, d.rowSchema.field(string(m.name)))
		if err != nil {
			d.foundMode = d.foundMode || c.sawBase64 != sawBase64
			err = fmt.Errorf("the column %s %w", c.External(), err)
			if !d.options.NullsInvalid(i) {
				return err
			}
			d.nulled = append(d.nulled, err.Error())
			continue
		}
		if c.evidence > d.evidence {
			d.foundMode = d.foundMode || d.evidence == AmbiguousDecimals
			d.evidence = c.evidence
		}
		text = append(append(text, c.memberPrefix...), value...)
	}

	// The EventInfo follows the names of the omitted columns; see InfoSeparator.
	omitted = append(bytes.TrimSuffix(omitted, []byte(",")), InfoSeparator[0], byte(kind))
	if d.evidence != 0 {
		omitted = append(omitted, byte(d.evidence))
	}
	d.omitted = appendSourceInfo(omitted, &d.source)
	text = jsontext.AppendString(append(text, `,"`+descriptor.ChangeOmitted+`":`...), d.omitted)
	text = append(text, '}')
	d.texts = append(d.texts, text[len(d.text):])
	d.text = text
	return nil
}
