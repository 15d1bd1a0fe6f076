// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// member is a member of a JSON object. Its name is unquoted, and its value is JSON.
type member struct{ name, value []byte }

// objectParser splits rows into their members. Its zero value is ready.
type objectParser struct {
	input   bytes.Buffer
	decoder jsontext.Decoder
	members []member
}

// The errors of a parser quote their input, so one without details replaces them.
var errNotAnObject = errors.New("the row is not a JSON object")

// lenientJSON accepts repeated names and invalid UTF-8, which the host validates.
var lenientJSON = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// parse returns the members of a row. They alias it, and are valid until the next call.
func (p *objectParser) parse(row []byte) ([]member, error) {
	p.input, p.members = *bytes.NewBuffer(row), p.members[:0]
	d := &p.decoder
	d.Reset(&p.input, lenientJSON...)
	next := func() []byte { // nil after an error
		value, err := d.ReadValue()
		if err != nil {
			return nil
		}
		end := int(d.InputOffset())
		return row[end-len(value) : end]
	}
	first, err := d.ReadToken()
	if err != nil || first.Kind() != '{' {
		return nil, errNotAnObject
	}
	for d.PeekKind() == '"' {
		name, value := next(), next()
		if name == nil || value == nil {
			return nil, errNotAnObject
		}
		if bytes.IndexByte(name, '\\') < 0 {
			name = name[1 : len(name)-1]
		} else {
			name, _ = jsontext.AppendUnquote(nil, name) // it replaces invalid characters
		}
		p.members = append(p.members, member{name, value})
	}
	_, err = d.ReadToken()
	if err != nil || len(bytes.TrimLeft(row[d.InputOffset():], " \t\r\n")) > 0 {
		return nil, errNotAnObject
	}
	return p.members, nil
}

// appendChangeHead opens the JSON object of a table change.
func appendChangeHead(dst []byte, table, op int) []byte {
	dst = strconv.AppendInt(append(dst, `{"`+descriptor.ChangeTable+`":`...), int64(table), 10)
	return strconv.AppendInt(append(dst, `,"`+descriptor.ChangeOp+`":`...), int64(op), 10)
}

// appendChange appends a change of the table. It copies only the members that are columns, so that no row
// can set the fields of a change.
func (f *follower) appendChange(dst []byte, op int, members []member) []byte {
	dst = appendChangeHead(dst, f.number, op)
	from := 0
	for i := range f.Columns {
		c := &f.Columns[i]
		if op == descriptor.OpDelete && !c.Key {
			continue
		}
		at := findMember(members, c.Name, from, !f.Mirrored)
		if at < 0 {
			continue
		}
		from = at + 1
		value := members[at].value
		dst = append(append(append(dst, `,"`...), c.Member...), `":`...)
		if c.Form == descriptor.FormText && !c.List && value[0] != '"' && value[0] != 'n' {
			dst, _ = jsontext.AppendQuote(dst, value) // it replaces invalid characters
		} else {
			dst = append(dst, value...)
		}
	}
	return append(dst, '}')
}

// findMember returns the index of the member for a column, or -1. It starts at from, because most rows have
// the order of the columns. With anyCase, a name may differ in case unless one is exact.
func findMember(members []member, column string, from int, anyCase bool) int {
	for n := range members {
		at := from + n
		if at >= len(members) {
			at -= len(members)
		}
		if string(members[at].name) == column {
			return at
		}
	}
	for at := 0; anyCase && at < len(members); at++ {
		if strings.EqualFold(string(members[at].name), column) {
			return at
		}
	}
	return -1
}

// addControl adds a change without a row.
func (o *Output) addControl(table, op int) {
	o.scratch = append(appendChangeHead(o.scratch[:0], table, op), '}')
	o.addNumbered(rowEntry, o.scratch)
}

// addResume adds the first change of a session. It cancels those after the first durable ones.
func (o *Output) addResume(durable uint64) {
	head := append(appendChangeHead(nil, 0, descriptor.OpResume), `,"`+descriptor.ChangeNumber+`":`...)
	o.addNumbered(rowEntry, append(strconv.AppendUint(head, max(durable, 1)-1, 10), '}'))
	o.checkpointRows = o.rows
}

func (o *Output) addInvalidChange(f *follower, reason string) {
	o.addInvalid(reason + errorTable(f.number, len(o.tables.followers)))
}
