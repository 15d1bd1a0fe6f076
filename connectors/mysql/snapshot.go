// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	protocol "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/mysql/binlog"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Package capture describes the steps of a snapshot. The log has whole rows, so a page simply loses those
// that change before its horizon. The scan leaves all comparisons of keys to the server and its collations.

const (
	// stepInterval separates the searches for work, and retryInterval the attempts of a failed query.
	stepInterval, retryInterval = 50 * time.Millisecond, 5 * time.Second
	// A commit usually becomes visible within visibilityPolls pauses of doubling length, from a millisecond.
	visibilityPolls = 9
)

// page is rows of a snapshot that wait for their horizon.
type page struct {
	*capture.Page
	table   *table
	cursor  capture.Cursor
	horizon logPlace
}

// remove drops the row with the same key as another, which may be empty.
func (p *page) remove(row []capture.Field) {
	if len(row) == 0 {
		return
	}
	keyOf := func(row []capture.Field) string { return string(encodeKey(row, p.table.plan.keyColumns)) }
	if at, found := p.Find(keyOf(row), keyOf); found {
		p.Rows[at] = nil
	}
}

// encodeKey joins some values of a row, each after its length.
func encodeKey(row []capture.Field, columns []int) (key []byte) {
	for _, i := range columns {
		key = append(binary.AppendUvarint(key, uint64(len(row[i].Text))), row[i].Text...)
	}
	return key
}

func (s *stream) discardPage(t *table) {
	if s.keyless.reads(t) {
		s.closeKeylessScan()
	}
	if s.waiting != nil && s.waiting.table == t {
		s.waiting = nil
	}
}

// advanceSnapshots checks the catalog and reads pages, until one has to wait or nothing is due.
func (s *stream) advanceSnapshots() error {
	for {
		if s.waiting != nil {
			if s.place.before(s.waiting.horizon) {
				return nil
			}
			if err := s.emitPage(); err != nil {
				return err
			}
		}
		if s.keyless != nil {
			if s.place.before(s.keyless.resumeAt) {
				return nil
			}
			s.confirmKeylessScan()
		}
		if s.nextStep.Left() > 0 {
			return nil
		}
		worked, err := s.nextQuery()
		if err != nil || !worked {
			s.nextStep = osclock.After(stepInterval)
			return err
		}
	}
}

// nextQuery reads the catalog or a page, and reports false if neither is due or possible.
func (s *stream) nextQuery() (bool, error) {
	var next *table
	for _, t := range s.tables {
		if t.stalePartition != 0 && t.state.Done && t.repeatAt.Left() <= 0 {
			t.repeatAt = osclock.After(repeatInterval)
			s.invalidate(t, "")
		}
		if next == nil && t.loading() && t.takesChanges() && t.retryAt.Left() <= 0 {
			next = t
		}
	}
	if s.keyless != nil {
		next = s.keyless.table
	}
	checks := s.checkDue && s.earliestCheck.Left() <= 0 || s.nextCheck.Left() <= 0
	if next == nil && !checks {
		return false, nil
	}
	if err := s.flush(); err != nil {
		return false, err
	}
	if visible, err := s.awaitVisible(); !visible || err != nil {
		return false, err
	}
	if checks {
		plans, err := s.planTables()
		if errorCode(err) == codeLockTimeout { // the check stays due, so no page is read before it
			return false, nil
		}
		if err == nil {
			s.adoptAll(plans)
		}
		return true, err
	}

	err := s.readPage(next)
	if e, ok := errors.AsType[*protocol.MyError](err); ok { // the table is locked, or has just been altered
		s.obstacle.Store(new("table " + next.Source + " cannot be read: " + redact(e)))
		next.retryAt, s.checkDue = osclock.After(retryInterval), true
		return false, nil
	}
	s.obstacle.Store(nil)
	return true, err
}

// awaitVisible reports whether queries see all transactions of the stream, after a short wait.
func (s *stream) awaitVisible() (visible bool, err error) {
	retry := osclock.Backoff{Min: time.Millisecond, Max: time.Millisecond << (visibilityPolls - 1)}
	for range visibilityPolls {
		err = s.query(func(side *session) (err error) {
			visible, err = side.sees(s.gtids, s.committed)
			return err
		})
		if visible || err != nil {
			return visible, err
		}
		_ = osclock.Wait(s.ctx, retry.Next())
	}
	s.obstacle.Store(new("a logged transaction is not visible yet; it may wait for a semi-synchronous replica"))
	s.queue.RequestReport()
	return false, nil
}

var errPageFull = errors.New("the page is full")

// readPage sets s.waiting to the next rows of a table, or advances its scan if it has no key.
func (s *stream) readPage(t *table) error {
	if t.Keyless {
		return s.advanceKeylessScan(t)
	}
	from := t.state.Cursor
	expressions, cursorColumns := t.plan.selectList()
	sql := "SELECT " + strings.Join(expressions, ", ") + t.plan.scanClauses(from)
	p := &page{Page: capture.NewPage(from.PageRows(), len(expressions), from), table: t}
	err := s.query(func(side *session) error { return side.fill(p.Page, sql, len(expressions)) })
	if errors.Is(err, errPageFull) { // the rest may be gigabytes
		s.side.close()
		s.side = nil
	} else if err != nil {
		return err
	}
	p.cursor = p.Advance(from)
	if !p.cursor.Ended {
		p.cursor.After = encodeKey(p.Rows[len(p.Rows)-1], cursorColumns)
	}
	return s.query(func(side *session) (err error) {
		p.horizon, err = side.logEnd()
		if err == nil {
			s.waiting = p
		}
		return err
	})
}

// fill adds the rows of a query to a page.
func (s *session) fill(p *capture.Page, sql string, columns int) error {
	return s.eachRow(sql, columns, func(values [][]byte) error {
		if p.Full() {
			return errPageFull
		}
		p.Add(values)
		return nil
	})
}

// eachRow calls visit with the texts of each row, which are valid only during the call. The statement
// is prepared, because the text protocol rounds floats.
func (s *session) eachRow(sql string, columns int, visit func(values [][]byte) error) error {
	statement, err := s.Prepare(sql)
	if err != nil {
		return err
	}
	defer statement.Close()
	var result protocol.Result
	values, text := make([][]byte, columns), []byte{}
	return statement.ExecuteSelectStreaming(&result, func(row []protocol.FieldValue) error {
		text = text[:0]
		for i := range min(len(row), columns) {
			start := len(text)
			switch v := &row[i]; {
			case v.Type == protocol.FieldValueTypeNull:
				values[i] = nil
				continue
			case v.Type == protocol.FieldValueTypeSigned:
				text = strconv.AppendInt(text, v.AsInt64(), 10)
			case v.Type == protocol.FieldValueTypeUnsigned:
				text = strconv.AppendUint(text, v.AsUint64(), 10)
			case v.Type == protocol.FieldValueTypeString:
				text = append(text, v.AsString()...)
			case result.Fields[i].Type == protocol.MYSQL_TYPE_FLOAT:
				text = binlog.AppendFloat(text, v.AsFloat64(), 32)
			default:
				text = binlog.AppendFloat(text, v.AsFloat64(), 64)
			}
			values[i] = text[start:]
		}
		return visit(values)
	}, nil)
}

// emitPage adds the waiting rows to the stream, and then a checkpoint.
func (s *stream) emitPage() error {
	p, t := s.waiting, s.waiting.table
	s.waiting = nil
	defer p.Release()
	e := capture.Entry{Transaction: capture.Transaction{Time: osclock.UTC().NS()}, ReadFrom: &t.CapturedTable}
	for _, row := range p.Rows {
		if row != nil {
			s.addRow(t, e, descriptor.OpRead, 0, row)
		}
		if err := s.flushIfFull(); err != nil {
			return err
		}
	}
	t.state.Cursor, t.state.Done = p.cursor, p.cursor.Ended
	if t.state.Done {
		t.state.Cursor.After = nil
		s.addControl(t, descriptor.OpEndSnapshot, 0)
	}
	s.checkpoint(t)
	return nil
}

// selectList returns the expressions of the scan, and which of them form its cursor. Labels sort by their
// number, a FLOAT is compared as a DOUBLE, and converted text may not convert back.
func (p *tablePlan) selectList() (expressions []string, cursorColumns []int) {
	for _, c := range p.sources {
		expressions = append(expressions, c.expression())
	}
	for _, name := range p.key.columns {
		c := p.column(name)
		expression := c.expression()
		switch {
		case c.hasLabels():
			expression = "CAST(" + quote(name) + " AS UNSIGNED)"
		case c.dataType == "float":
			expression += " + 0e0"
		case c.charset != "" && c.charset != "utf8mb4":
			expression = "CAST(" + quote(name) + " AS BINARY)"
		}
		if !slices.Contains(expressions, expression) {
			expressions = append(expressions, expression)
		}
		cursorColumns = append(cursorColumns, slices.Index(expressions, expression))
	}
	return expressions, cursorColumns
}

// scanClauses selects the rows after a cursor. It compares column by column, because the server would not
// use an index for a comparison of rows. Of a table without a key, it selects all rows.
func (p *tablePlan) scanClauses(from capture.Cursor) string {
	if len(p.key.columns) == 0 {
		return " FROM " + p.tableName.String()
	}
	var order, alternatives []string
	var equal string
	rest := bytes.NewBuffer(from.After)
	for i, name := range p.key.columns {
		direction, operator := "", " > "
		if p.key.descending[i] {
			direction, operator = " DESC", " < "
		}
		order = append(order, quote(name)+direction)
		size, err := binary.ReadUvarint(rest)
		if err != nil {
			continue
		}
		c := p.column(name)
		value := c.cursorLiteral(rest.Next(int(size)))
		beyond := quote(name) + operator + value
		if c.dataType == "enum" && !p.key.descending[i] { // only equality uses its index
			beyond = "(FALSE"
			for n := int(parseUint(value)); n <= strings.Count(c.fullType, "','"); n++ {
				beyond += fmt.Sprintf(" OR %s = %d", quote(name), n+1)
			}
			beyond += ")"
		}
		alternatives = append(alternatives, equal+beyond)
		equal += quote(name) + " = " + value + " AND "
	}
	return fmt.Sprintf(" FROM %s WHERE %s ORDER BY %s LIMIT %d",
		p.tableName, cmp.Or(strings.Join(alternatives, " OR "), "TRUE"), strings.Join(order, ", "), from.PageRows())
}

func (c *catalogColumn) cursorLiteral(value []byte) string {
	switch {
	case (c.form() == descriptor.FormNumber || c.hasLabels()) && len(bytes.Trim(value, "0123456789.e-")) == 0:
		return string(value)
	case c.form() == descriptor.FormBytes:
		return fmt.Sprintf("X'%x'", value)
	}
	return fmt.Sprintf("_%s X'%x'", cmp.Or(c.charset, "utf8mb4"), value)
}
