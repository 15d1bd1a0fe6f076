// SPDX-License-Identifier: Apache-2.0

package changecodec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// connectSchema is the schema of a value, as the JSON converter of Kafka Connect writes it.
type connectSchema struct {
	// Field is its name within a struct, and Name that of its logical type.
	Field, Name string
	Fields      []connectSchema
	Items       *connectSchema // of an array
	Parameters  struct{ Scale string }
}

// useSchema sets d.logicalTypes from the schema of an event, which may be empty.
func (d *debezium) useSchema(text json.RawMessage) {
	if bytes.Equal(text, d.schemaText) {
		return
	}
	d.schemaText, d.logicalTypes = text, map[string]*connectSchema{}
	var envelope connectSchema
	_ = json.Unmarshal(text, &envelope) // a value whose type is needed and unknown fails by itself
	for _, row := range envelope.Fields {
		if row.Field != "after" && row.Field != "before" {
			continue
		}
		for i, column := range row.Fields {
			d.logicalTypes[column.Field] = &row.Fields[i]
		}
	}
}

const day = 24 * time.Hour

// timeUnits has the logical types that count from 1970.
var timeUnits = map[string]time.Duration{
	"io.debezium.time.Date":                   day,
	"io.debezium.time.Timestamp":              time.Millisecond,
	"io.debezium.time.MicroTimestamp":         time.Microsecond,
	"io.debezium.time.NanoTimestamp":          time.Nanosecond,
	"org.apache.kafka.connect.data.Date":      day,
	"org.apache.kafka.connect.data.Timestamp": time.Millisecond,
}

var noSchema connectSchema

// convert returns a value as DECODE JSON reads it. schema is nil if the event has none. An error continues
// a sentence about the column.
func (c *Column) convert(value json.RawMessage, schema *connectSchema) (json.RawMessage, error) {
	schema = cmp.Or(schema, &noSchema)
	isDecimal := c.Type.Scalar == types.Decimal
	switch first := value[0]; {
	case first == '[' && c.Type.IsList():
		return c.convertList(value, schema.Items)
	case c.Type.Scalar == types.Bool && len(value) == 1 && first <= '1': // MySQL's BOOLEAN is an integer
		return strconv.AppendBool(nil, first == '1'), nil
	case first != '"' && first != 'n' &&
		(c.Type.Scalar == types.Datetime || c.Type.Scalar == types.String && timeUnits[schema.Name] != 0):
		return c.convertTime(value, timeUnits[schema.Name])
	case first == '{' && (isDecimal || schema.Name == "io.debezium.data.VariableScaleDecimal"):
		var parts struct{ Scale, Value json.RawMessage }
		_ = json.Unmarshal(value, &parts) // any object fits
		return c.convertDecimal(parts.Value, string(parts.Scale))
	case first == '"' && schema.Name == "org.apache.kafka.connect.data.Decimal":
		return c.convertDecimal(value, schema.Parameters.Scale)
	case first == '"' && isDecimal && len(bytes.Trim(value, `"+-.0123456789eE`)) > 0:
		return nil, errDecimal
	}
	return value, nil
}

// convertList converts each element. itemSchema may be nil.
func (c *Column) convertList(value json.RawMessage, itemSchema *connectSchema) (_ json.RawMessage, err error) {
	var items []json.RawMessage
	_ = json.Unmarshal(value, &items) // any array fits
	element := Column{Field: types.Field{Type: c.Type.Item()}}
	for i, item := range items {
		items[i], err = element.convert(item, itemSchema)
		if err != nil {
			return nil, err
		}
	}
	return json.Marshal(items)
}

func (c *Column) convertTime(value json.RawMessage, unit time.Duration) (json.RawMessage, error) {
	if unit == 0 && c.Date {
		unit = day
	}
	n, err := strconv.ParseInt(string(value), 10, 64)
	switch {
	case err != nil:
		return nil, errors.New("is not a time")
	case unit == 0:
		return nil, errors.New("is a number of an unknown unit; enable schemas in the JSON converter, or declare it as BIGINT")
	case c.Type.Scalar == types.String:
		return strconv.AppendQuote(nil, timeText(n, unit)), nil
	case n > math.MaxInt64/int64(unit) || n < math.MinInt64/int64(unit):
		return nil, errors.New("is a time outside the years 1678 to 2261; declare it as VARCHAR")
	}
	return time.Unix(0, n*int64(unit)).UTC().MarshalJSON()
}

// timeText returns a date or timestamp of any year as PostgreSQL writes it. n counts units from 1970.
func timeText(n int64, unit time.Duration) string {
	if unit == day {
		return time.Unix(n*int64(day/time.Second), 0).UTC().Format(time.DateOnly)
	}
	perSecond := int64(time.Second / unit)
	return time.Unix(n/perSecond, n%perSecond*int64(unit)).UTC().Format(time.DateTime + ".999999999")
}

var errDecimal = errors.New("is not a decimal number with a known scale; set Debezium's decimal.handling.mode to string")

// maxDecimalSize bounds the bytes and the scale of a decimal, whose conversion takes more than linear time.
const maxDecimalSize = 1000

// convertDecimal converts an unscaled value, which is in base64, big-endian and in two's complement.
func (c *Column) convertDecimal(encoded json.RawMessage, scaleText string) (json.RawMessage, error) {
	var raw []byte
	scale, err := strconv.Atoi(scaleText)
	err = cmp.Or(err, json.Unmarshal(encoded, &raw))
	if err != nil || len(raw) == 0 || max(len(raw), scale) > maxDecimalSize || scale < -maxDecimalSize {
		return nil, errDecimal
	}
	unscaled := new(big.Int).SetBytes(raw)
	if raw[0] >= 0x80 {
		unscaled.Sub(unscaled, new(big.Int).Lsh(big.NewInt(1), uint(8*len(raw))))
	}
	exact, _ := new(big.Rat).SetString(fmt.Sprintf("%de%d", unscaled, -scale)) // it is well-formed
	text := exact.FloatString(max(scale, 0))
	if c.Type.Scalar == types.String {
		text = strconv.Quote(text)
	}
	return json.RawMessage(text), nil
}
