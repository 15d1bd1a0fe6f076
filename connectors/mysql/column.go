// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// form returns the kind of JSON that the values of a column become by default.
func (c *catalogColumn) form() descriptor.ValueForm {
	switch c.dataType {
	case "tinyint", "smallint", "mediumint", "int", "bigint", "year", "bit", "decimal", "float", "double":
		return descriptor.FormNumber
	case "date", "datetime", "timestamp":
		return descriptor.FormTime
	case "binary", "varbinary", "tinyblob", "blob", "mediumblob", "longblob", "vector", "geometry", "point", "linestring",
		"polygon", "multipoint", "multilinestring", "multipolygon", "geomcollection", "geometrycollection":
		return descriptor.FormBytes
	}
	return descriptor.FormText
}

func (c *catalogColumn) hasLabels() bool { return c.dataType == "enum" || c.dataType == "set" }

// sqlType returns the type that holds the column's values.
func (c *catalogColumn) sqlType() string {
	switch {
	case c.dataType == "bit", c.dataType == "bigint" && strings.Contains(c.fullType, "unsigned"):
		return "DECIMAL(20,0)"
	case c.dataType == "decimal" && c.precision <= 38:
		return fmt.Sprintf("DECIMAL(%d,%d)", c.precision, c.scale)
	case c.dataType == "decimal", c.form() == descriptor.FormText:
		return "VARCHAR"
	case c.dataType == "float":
		return "REAL"
	case c.dataType == "double", c.dataType == "date":
		return strings.ToUpper(c.dataType)
	case c.form() == descriptor.FormTime:
		return "TIMESTAMP"
	case c.form() == descriptor.FormBytes:
		return "BLOB"
	}
	return "BIGINT"
}

// postgresTypes has the types of PostgreSQL that hold all values of MySQL's. A TIME can be negative or exceed a day.
var postgresTypes = map[string]string{
	"tinyint": "smallint", "year": "smallint", "smallint": "smallint", "mediumint": "integer", "int": "integer",
	"datetime": "timestamp", "timestamp": "timestamptz", "time": "interval", "json": "jsonb", "uuid": "uuid",
}

// postgresType returns descriptor.SourceColumn.PostgresType.
func (c *catalogColumn) postgresType() string {
	unsigned := strings.Contains(c.fullType, "unsigned")
	switch {
	case c.dataType == "smallint" && unsigned:
		return "integer"
	case c.dataType == "int" && unsigned:
		return ""
	case c.dataType == "decimal" && c.sqlType() == "VARCHAR":
		return fmt.Sprintf("numeric(%d,%d)", c.precision, c.scale)
	}
	return postgresTypes[c.dataType]
}

// expression selects a column so that it has the same text as in the log.
func (c *catalogColumn) expression() string {
	switch {
	case c.dataType == "bit":
		return "CAST(" + quote(c.name) + " AS UNSIGNED)"
	case c.dataType == "decimal" && strings.Contains(c.fullType, "zerofill"):
		return quote(c.name) + " + 0"
	case c.form() == descriptor.FormTime, c.dataType == "time":
		return "CAST(" + quote(c.name) + " AS CHAR)"
	}
	return quote(c.name)
}

// converter returns a function that appends a value in the JSON that a declared column expects, or nil
// if the types do not match.
func (c *catalogColumn) converter(to *descriptor.CapturedColumn) func(dst, text []byte) []byte {
	switch from := c.form(); {
	case to.Form == descriptor.FormText && !to.List:
		return jsontext.AppendString[[]byte]
	case to.Form == descriptor.FormBytes && !to.List && (from == to.Form || from == descriptor.FormText):
		return appendBase64
	case c.dataType == "json", c.dataType == "longtext": // the latter is MariaDB's JSON
		return appendDocument
	case to.List:
	case to.Form == descriptor.FormNumber && from == to.Form:
		return func(dst, text []byte) []byte {
			if n, _ := jsontext.Number(text); n <= 0 || n != len(text) { // the column once had another type
				return jsontext.AppendString(dst, text)
			}
			return append(dst, text...)
		}
	case to.Form == descriptor.FormBool && (c.dataType == "tinyint" || c.dataType == "bit"):
		return func(dst, text []byte) []byte { return strconv.AppendBool(dst, string(text) != "0") }
	case to.Form == descriptor.FormTime && from == to.Form:
		return appendInstant
	}
	return nil
}

func appendBase64(dst, data []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(dst, '"'), data), '"')
}

func appendDocument(dst, text []byte) []byte {
	compact := bytes.NewBuffer(dst)
	if json.Compact(compact, text) != nil {
		return jsontext.AppendString(dst, text)
	}
	return compact.Bytes()
}

// appendInstant appends a date or timestamp in RFC 3339. The host makes an impossible one null.
func appendInstant(dst, text []byte) []byte {
	const dateBytes = len(time.DateOnly)
	start := len(dst) + 1
	dst = jsontext.AppendString(dst, text)
	if len(text) > dateBytes && dst[start+dateBytes] == ' ' {
		dst[start+dateBytes] = 'T'
		return append(dst[:len(dst)-1], `Z"`...)
	}
	return append(dst[:len(dst)-1], `T00:00:00Z"`...)
}

// textDecoder converts a value of the log to the text that a query returns. The result may alias its argument.
type textDecoder func([]byte) ([]byte, error)

// formatBinary prints the types of MariaDB that are logged as BINARY.
func (c *catalogColumn) formatBinary(data []byte) ([]byte, error) {
	switch {
	case c.dataType == "uuid" && len(data) == 16:
		return uuid.UUID(data).MarshalText()
	case c.dataType == "inet4" && len(data) == 4:
		return net.IP(data).MarshalText()
	case c.dataType == "inet6" && len(data) == 16:
		return []byte(formatINET6(data)), nil
	}
	return data, nil
}

// formatINET6 differs from RFC 5952 as the server does: it also shortens a single zero, and writes
// IPv4-compatible addresses with dots.
func formatINET6(data []byte) string {
	var groups []string
	run, longest, end := 0, 0, 0
	for group := range slices.Chunk(data, 2) {
		v := binary.BigEndian.Uint16(group)
		groups = append(groups, strconv.FormatUint(uint64(v), 16))
		run++
		if v != 0 {
			run = 0
		} else if run > longest {
			longest, end = run, len(groups)
		}
	}
	if longest == 0 {
		return strings.Join(groups, ":")
	}
	if end == longest && (end == 6 || end == 5 && groups[5] == "ffff") {
		groups = append(groups[:6], net.IP(data[12:]).String())
	}
	return strings.Join(groups[:end-longest], ":") + "::" + strings.Join(groups[end:], ":")
}
