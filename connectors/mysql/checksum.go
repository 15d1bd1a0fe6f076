// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/rowsum"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// checksumTable is sdk.Connector.Checksum.
func checksumTable(ctx context.Context, r sdk.ChecksumRequest) (page descriptor.ChecksumPage, _ error) {
	c, err := configure(r.Client)
	if err != nil {
		return page, sdk.Definitive(err)
	}
	s, err := c.connect(ctx, readerSettings+", lock_wait_timeout = 20")
	if err != nil {
		return page, c.explain(err)
	}
	defer s.close()
	err = s.within(ctx, func() (err error) {
		page, err = s.checksumPage(c.resolve(r.Options[descriptor.TableOption]), r.Scan)
		return err
	})
	if err != nil {
		return page, c.explain(err)
	}
	_ = s.Quit() // otherwise the server logs an aborted connection
	return page, nil
}

func (s *session) checksumPage(name tableName, scan descriptor.ChecksumScan) (page descriptor.ChecksumPage, _ error) {
	found, err := s.readTable(name)
	switch {
	case err != nil, found == nil && scan.Target:
		return page, err
	case found == nil:
		return page, fmt.Errorf("table %s %s", name, found.unsupported())
	case scan.Limit > 0:
		page.Entries, page.Cursor, err = s.readChecksums(found, scan)
	}
	if err != nil {
		return page, err
	}
	if !scan.Target {
		end, err := s.logEnd()
		page.LogPosition = end.position()
		return page, err
	}
	// The upper bits of UUID_SHORT have the time of the server's start.
	rows, err := s.query(1, "SELECT concat_ws(' ', UUID_SHORT() >> 24, create_time) FROM information_schema.tables "+
		"WHERE table_schema = ? AND table_name = ?", found.schema, found.name)
	page.Incarnation = fmt.Sprint(s.server, rows)
	page.HidesTruncation = true
	for _, c := range found.columns {
		page.Columns = append(page.Columns, descriptor.ExistingColumn{Name: c.name, HasDefault: c.hasDefault || !c.nullable})
	}
	return page, err
}

// readChecksums returns the entries of the rows after the cursor of a scan, and the next cursor.
func (s *session) readChecksums(t *catalogTable, scan descriptor.ChecksumScan) (entries, cursor []byte, _ error) {
	at := slices.IndexFunc(t.keys, func(k uniqueKey) bool { return containsAll(scan.KeyNames(), k.columns) })
	plan := &tablePlan{catalogTable: t}
	if at >= 0 {
		plan.key = t.keys[at]
	} else if len(scan.Key) > 0 {
		return nil, nil, fmt.Errorf("table %s has no unique index on (%s)", t.tableName, quoteAll(scan.KeyNames()))
	}

	// The values of the cursor follow those of the scan.
	var expressions []string
	for _, wanted := range scan.Columns {
		expression := "NULL"
		if c := t.column(wanted.Name); c != nil {
			expression = c.expression()
		}
		expressions = append(expressions, expression)
	}
	cursorExpressions, cursorColumns := plan.selectList()
	expressions = append(expressions, cursorExpressions...)
	sql := "SELECT " + strings.Join(expressions, ", ") + plan.scanClauses(capture.Cursor{After: scan.Cursor, Limit: scan.Limit})

	page := rowsum.NewPageBuilder(scan)
	err := s.eachRow(sql, len(expressions), func(values [][]byte) error {
		if cursor == nil && page.Add(values) {
			cursor = encodeKey(capture.AppendFields(nil, values[len(scan.Columns):]), cursorColumns)
		}
		return nil
	})
	return page.Finish(), cursor, err
}
