// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"strconv"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/sqlstate"
	"github.com/nervix-go/nervix/host/query"
)

func (c *conn) writeError(severity string, err error) {
	list := query.Diagnose(err)
	first, state := list[0], sqlstate.Of(list[0])
	first.Hint = cmp.Or(first.Hint, fault.Lookup(first.Code).Hint)
	c.server.mu.Lock()
	c.server.errors[state]++
	c.server.mu.Unlock()
	c.writeDiagnostic(msgErrorResponse, severity, state, first, list[1:].Error())
}

func (c *conn) writeNotice(d fault.Diagnostic) {
	severity, state := "NOTICE", "00000"
	if d.Code != "" && d.Code != fault.PointTaken && d.Code != fault.SQLComputed {
		severity, state = "WARNING", sqlstate.OfWarning(d.Code)
	}
	d.Located = false // it may refer to a definition that was queued earlier
	c.writeDiagnostic(msgNoticeResponse, severity, state, d, "")
	c.flush() // the statement may wait long for its next row
}

func (c *conn) writeDiagnostic(kind byte, severity, state string, d fault.Diagnostic, detail string) {
	field := func(name byte, value string) {
		if value != "" {
			c.out.bytes(name)
			c.out.string(value)
		}
	}
	if d.Code != "" {
		d.Message += " [" + string(d.Code) + "]"
	}
	c.out.begin(kind)
	field('S', severity)
	field('V', severity)
	field('C', state)
	field('M', d.Message)
	field('D', detail)
	field('H', d.Hint)
	// The position counts the characters of the whole request from 1.
	if offset := c.sourceOffset + d.Span.Offset; d.Located && c.source != "" && offset >= 0 && offset <= len(c.source) {
		field('P', strconv.Itoa(utf8.RuneCountInString(c.source[:offset])+1))
	}
	if d.Code == fault.QueryChanged {
		field('R', "RevalidateCachedQuery") // JDBC and asyncpg prepare again after an error of this routine
	}
	c.out.bytes(0)
	c.out.end()
}
