// SPDX-License-Identifier: Apache-2.0

package changecodec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// connectSchema is the schema of a value, as the JSON converter of Kafka Connect writes it.
type connectSchema struct {
	// Field is its name within a struct, and Name that of its logical type.
	Field, Name string
	Type        string
	Fields      []connectSchema
	Items       *connectSchema // of an array
	Parameters  struct{ Scale string }

	byField map[string]*connectSchema
}

// field returns the schema of a member, or nil. s may be nil.
func (s *connectSchema) field(name string) *connectSchema {
	if s == nil {
		return nil
	}
	if s.byField == nil {
		s.byField = make(map[string]*connectSchema, len(s.Fields))
		for i := range s.Fields {
			s.byField[s.Fields[i].Field] = &s.Fields[i]
		}
	}
	return s.byField[name]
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

	// The names in Avro.
	"date":                   day,
	"timestamp-millis":       time.Millisecond,
	"timestamp-micros":       time.Microsecond,
	"timestamp-nanos":        time.Nanosecond,
	"local-timestamp-millis": time.Millisecond,
	"local-timestamp-micros": time.Microsecond,
	"local-timestamp-nanos":  time.Nanosecond,
}

// timeOfDayUnits has the logical types that count from midnight.
var timeOfDayUnits = map[string]time.Duration{
	"io.debezium.time.Time":              time.Millisecond,
	"io.debezium.time.MicroTime":         time.Microsecond,
	"io.debezium.time.NanoTime":          time.Nanosecond,
	"org.apache.kafka.connect.data.Time": time.Millisecond,
	"time-millis":                        time.Millisecond,
	"time-micros":                        time.Microsecond,
}

// infiniteTimes has the numbers that Debezium writes for PostgreSQL's infinite timestamps, in any unit.
var infiniteTimes = map[int64]string{9223372036825200000: "infinity", -9223372036832400000: "-infinity"}

var noSchema connectSchema

// convert returns a value as DECODE JSON reads it into t, the type of the column or of its elements.
// schema is nil if the event has none. An error continues a sentence about the column.
func (c *Column) convert(value []byte, t types.Type, schema *connectSchema) ([]byte, error) {
	schema = cmp.Or(schema, &noSchema)
	isText := t.Scalar == types.String
	isNumeric := t.Scalar == types.Decimal || t.Scalar.Numeric()
	first := value[0]
	isNumber := first == '-' || first >= '0' && first <= '9'
	switch {
	case first == '[' && t.IsList():
		return c.convertList(value, t.Item(), schema.Items)
	case t.Scalar == types.Bool && len(value) == 1 && first <= '1': // MySQL's BOOLEAN is an integer
		return strconv.AppendBool(nil, first == '1'), nil
	case isNumber && (t.Scalar == types.Datetime || t.Scalar == types.Date || isText && timeUnits[schema.Name] != 0):
		return c.convertTime(value, t, timeUnits[schema.Name])
	case isNumber && (isText || t.Scalar == types.Time) && timeOfDayUnits[schema.Name] != 0:
		return convertTimeOfDay(value, timeOfDayUnits[schema.Name])
	case isNumber && t.Scalar == types.Interval && schema.Name == "io.debezium.time.MicroDuration":
		return convertTimeOfDay(value, time.Microsecond)
	case first == '{' && (isNumeric || isText):
		return convertVariableScale(value, t)
	case first == '"' && schema.Name == decimalType:
		return convertUnscaled(value, schema.Parameters.Scale, t)
	case first == '"' && isNumeric:
		return c.convertNumericString(value, t, schema)
	case isNumber && t.Scalar.Integer(),
		isNumber && isText && (schema != &noSchema || bytes.ContainsAny(value, ".eE")): // else it may be a time
		return numberAs(value, t), nil
	}
	return value, nil
}

// convertList converts each element. itemSchema may be nil.
func (c *Column) convertList(value []byte, itemType types.Type, itemSchema *connectSchema) (_ []byte, err error) {
	var items []json.RawMessage
	_ = json.Unmarshal(value, &items) // any array fits
	for i, item := range items {
		items[i], err = c.convert(item, itemType, itemSchema)
		if err != nil {
			return nil, err
		}
	}
	return json.Marshal(items)
}

func (c *Column) convertTime(value []byte, t types.Type, unit time.Duration) ([]byte, error) {
	if unit == 0 && (c.Date || t.Scalar == types.Date) {
		unit = day
	}
	n, err := strconv.ParseInt(string(value), 10, 64)
	switch {
	case err != nil:
		return nil, errors.New("is not a time")
	case unit == 0:
		return nil, errors.New("is a number of an unknown unit; enable schemas in the JSON converter, or declare it as BIGINT")
	case t.Scalar == types.String, t.Scalar == types.Date:
		return strconv.AppendQuote(nil, cmp.Or(infiniteTimes[n], timeText(n, unit))), nil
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

// convertTimeOfDay returns a string such as "09:30:00.5". MySQL's TIME can be negative or exceed a day.
func convertTimeOfDay(value []byte, unit time.Duration) ([]byte, error) {
	digits := bytes.TrimPrefix(value, []byte("-"))
	sign := value[:len(value)-len(digits)]
	n, err := strconv.ParseInt(string(digits), 10, 64)
	if err != nil || n > math.MaxInt64/int64(unit) {
		return nil, errors.New("is not a time")
	}
	elapsed := time.Duration(n) * unit
	withinHour := time.Time{}.Add(elapsed).Format("04:05.999999999")
	return fmt.Appendf(nil, `"%s%02d:%s"`, sign, int64(elapsed/time.Hour), withinHour), nil
}
