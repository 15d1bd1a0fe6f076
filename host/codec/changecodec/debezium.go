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
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// Column is a field of the rows in Debezium events.
type Column struct {
	types.Field
	Key bool
	// Date marks a DATETIME that is a DATE in SQL.
	Date bool
	// Operand means that another column is computed from it, so that it must not be omitted.
	Operand bool
}

// NewDebezium returns a decoder of Debezium's change events in JSON, with or without their schema. changes
// must decode flat JSON objects into the Schema of the columns.
func NewDebezium(changes codec.Decoder, columns []Column) codec.Decoder {
	return &debezium{changes: changes, columns: columns}
}

type debezium struct {
	changes codec.Decoder
	columns []Column
	// logicalTypes describes the members of rows according to schemaText, the schema of the last event.
	schemaText   json.RawMessage
	logicalTypes map[string]*connectSchema
}

// event is a change event, or the object that has one beside its schema.
type event struct {
	Op            string
	Before, After rowImage
	Schema        json.RawMessage
	Payload       *event
}

// rowImage has the values of a row by column.
type rowImage map[string]json.RawMessage

// member returns the name that a column has in the row. As in DECODE JSON, the exact spelling wins.
func (r rowImage) member(c *Column) (name string) {
	if r[c.External()] != nil || c.ExternalName != "" {
		return c.External()
	}
	for other := range r {
		if strings.EqualFold(other, c.External()) {
			name = max(name, other)
		}
	}
	return cmp.Or(name, c.External())
}

// Configure passes on the options.
func (d *debezium) Configure(o codec.Options) { codec.Configure(d.changes, o) }

// Decode implements codec.Decoder.
func (d *debezium) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	if rows == nil {
		rows = jsontext.AllRows(payloads.Len())
	}
	texts := array.NewBinaryBuilder(mem, arrow.BinaryTypes.Binary)
	defer texts.Release()
	var sources []int32
	var rejects []codec.Reject
	read := 0
	for ; read < len(rows) && texts.DataLen() < jsontext.CallBytes && texts.Len() < codec.GroupRows-1; read++ {
		changes, err := d.translate(payloads.Value(int(rows[read])))
		if err != nil {
			rejects = append(rejects, codec.Reject{Row: rows[read], Reason: codec.Type, Text: err.Error()})
			continue
		}
		for _, text := range changes {
			texts.Append(text)
			sources = append(sources, rows[read])
		}
	}
	column := texts.NewBinaryArray()
	defer column.Release()
	decoded, err := d.changes.Decode(mem, column, nil)
	if err == nil {
		jsontext.Restore(&decoded, sources, rows, read, rejects)
	}
	return decoded, err
}

var errEnvelope = errors.New(`the payload is not a Debezium event in JSON, ` +
	`with "before", "after" and an "op" of c, r, u, d or t; ` +
	"read plain rows with DECODE JSON")

// translate returns the changes of a payload as flat JSON objects. Its errors quote no value.
func (d *debezium) translate(payload []byte) ([][]byte, error) {
	if string(payload) == bundled.Tombstone {
		return d.appendChange(nil, bundled.OpTombstone, nil)
	}
	var e *event
	if json.Unmarshal(payload, &e) != nil {
		return nil, errEnvelope
	}
	if e != nil {
		d.useSchema(e.Schema)
		if e.Op == "" && (e.Payload != nil || string(e.Schema) == "null") {
			e = e.Payload
		}
	}
	switch {
	case e == nil: // how some converters write a tombstone
		return d.appendChange(nil, bundled.OpTombstone, nil)
	case e.Op == "t":
		return d.appendChange(nil, bundled.OpTruncate, nil)
	case e.Op == "d" && e.Before != nil:
		return d.appendChange(nil, bundled.OpDelete, e.Before)
	case e.After == nil || e.Op != "c" && e.Op != "r" && e.Op != "u":
		return nil, errEnvelope
	case !d.changesKey(e):
		return d.appendChange(nil, bundled.OpUpsert, e.After)
	}
	changes, err := d.appendChange(nil, bundled.OpRekey, e.Before)
	if err != nil {
		return nil, err
	}
	return d.appendChange(changes, bundled.OpUpsert, e.After)
}

func (d *debezium) changesKey(e *event) bool {
	return slices.ContainsFunc(d.columns, func(c Column) bool {
		if !c.Key {
			return false
		}
		old := e.Before[e.Before.member(&c)]
		return old != nil && string(old) != "null" && !bytes.Equal(old, e.After[e.After.member(&c)])
	})
}

// unavailable has the forms of Debezium's placeholder for an unchanged large value.
var unavailable = func() []string {
	const (
		text    = `"__debezium_unavailable_value"`
		binary  = `"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="`
		uuid    = `"b68a35a7-17ad-35b3-af2a-ae46edb4545a"` // version 3, of the text
		numbers = "95,95,100,101,98,101,122,105,117,109,95,117,110,97,118,97,105,108,97,98,108,101,95,118,97,108,117,101"
		hstore  = "{" + text + ":" + text + "}"
	)
	forms := []string{text, binary, hstore, strconv.Quote(hstore)}
	for _, elements := range []string{text, binary, uuid, numbers, strings.ReplaceAll(numbers, ",", ".0,") + ".0"} {
		forms = append(forms, "["+elements+"]")
	}
	return forms
}()

// appendChange appends the JSON of one change. All but upserts have only the key.
func (d *debezium) appendChange(changes [][]byte, op int64, row rowImage) ([][]byte, error) {
	text := strconv.AppendInt([]byte(`{"`+bundled.ChangeOp+`":`), op, 10)
	var omitted []string
	for i := range d.columns {
		c := &d.columns[i]
		member := row.member(c)
		value := row[member]
		if value == nil || op != bundled.OpUpsert && !c.Key {
			continue
		}
		if slices.ContainsFunc(unavailable, func(placeholder string) bool { return string(value) == placeholder }) {
			if c.Operand {
				return nil, fmt.Errorf("the event omits the unchanged large value of %s, from which a column is computed; "+
					"compute that column in a view", c.External())
			}
			omitted = append(omitted, string(c.Name))
			continue
		}
		value, err := c.convert(value, d.logicalTypes[member])
		if err != nil {
			return nil, fmt.Errorf("the column %s %w", c.External(), err)
		}
		text = jsontext.AppendString(append(text, ','), c.External())
		text = append(append(text, ':'), value...)
	}
	if omitted != nil {
		text = jsontext.AppendString(append(text, `,"`+bundled.ChangeOmitted+`":`...), strings.Join(omitted, ","))
	}
	return append(changes, append(text, '}')), nil
}
