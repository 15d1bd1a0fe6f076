// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/rowsum"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// checksumTable is sdk.Connector.Checksum. Each page has a transaction of its own, so a long scan
// delays neither DDL nor vacuum.
func checksumTable(ctx context.Context, r sdk.ChecksumRequest) (page descriptor.ChecksumPage, _ error) {
	config, err := configure(r.Client)
	if err != nil {
		return page, sdk.Definitive(err)
	}
	side := lookups{config: config, publication: r.Options["publication"]}
	side.settings = readerSettings().with(settings{"enable_sort": "off", "row_security": "off"})
	if r.Scan.Target { // checksumPage reads it only if its policies hide nothing
		side.settings["row_security"] = "on"
		r.Scan = scanOfTarget(r.Scan)
	}
	defer side.close()
	name := quoteAll(sourcePath(r.Options[descriptor.TableOption]), ".")
	err = side.use(ctx, func(context.Context) (err error) { // the host bounds a page, which may be a whole table
		page, err = side.checksumPage(ctx, name, r.Scan)
		return err
	})
	if err != nil {
		return page, fmt.Errorf("PostgreSQL at %s: %s", address(config), cause(err))
	}
	return page, nil
}

// incarnationQuery returns descriptor.ChecksumPage.Incarnation for the table $1. TRUNCATE changes the
// file, and a dropped column keeps its number.
const incarnationQuery = `SELECT concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()),
  (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database()), oid, relfilenode, relnatts)
FROM pg_catalog.pg_class WHERE oid = pg_catalog.to_regclass($1)`

// checksumPage reads a page of the table with a quoted name. It must be called within l.use.
func (l *lookups) checksumPage(
	ctx context.Context, name string, scan descriptor.ChecksumScan,
) (page descriptor.ChecksumPage, _ error) {
	if scan.Target {
		found, err := queryTexts(ctx, l.conn, incarnationQuery, name)
		page.Incarnation = strings.Join(found, "")
		if err != nil || len(found) == 0 {
			return page, err
		}
		if scan.Limit == 0 {
			page.Columns, err = l.existingColumns(ctx, name)
			return page, err
		}
		security, err := (&target{table: name}).readRowSecurity(ctx, l.conn)
		if err != nil || security.HidesRows {
			page.Unreadable = "row security may hide rows of its copy; add a policy FOR SELECT TO the user USING (true)"
			return page, err
		}
	}
	described, err := l.describeTables(ctx, &trackedSource{quotedName: name})
	if err != nil {
		return page, err
	}
	plan := &tablePlan{sourceTable: described[0]}
	columns, ok := plan.planChecksums(scan)
	if !ok {
		return page, fmt.Errorf("the table %s or a column of its key does not exist", name)
	}
	if scan.Target {
		err = cmp.Or(l.conn.Exec(ctx, "BEGIN READ ONLY").Close(), l.settings.apply(ctx, l.conn, true))
	} else {
		var start [][]byte
		start, err = l.beginChunk(ctx, plan)
		if err == nil {
			page.LogPosition = parseLSN(start[1])
		}
	}
	if err != nil {
		return page, err
	}
	page.Entries, page.Cursor, err = plan.readChecksums(ctx, l.conn, columns, scan)
	return page, err
}

func (l *lookups) existingColumns(ctx context.Context, table string) (columns []descriptor.ExistingColumn, _ error) {
	rows, err := l.query(ctx, `SELECT attname, atthasdef OR atthasmissing FROM pg_catalog.pg_attribute
WHERE attrelid = pg_catalog.to_regclass($1) AND attnum > 0 AND NOT attisdropped`, table)
	for _, row := range rows {
		column := descriptor.ExistingColumn{Name: string(row[0]), HasDefault: string(row[1]) == "t"}
		columns = append(columns, column)
		if value := valueName(column.Name); value != column.Name { // it serves a value of either name
			columns = append(columns, descriptor.ExistingColumn{Name: value, HasDefault: column.HasDefault})
		}
	}
	return columns, err
}

// checksumColumn locates a column of a scan in the result of selectRows.
type checksumColumn struct {
	scanIndex int
	// convert is nil if rowsum takes the server's text as it is.
	convert func(dst, text []byte) []byte
}

// planChecksums selects the columns of a scan that exist. ok is false if one of the key does not.
func (p *tablePlan) planChecksums(scan descriptor.ChecksumScan) (columns []checksumColumn, ok bool) {
	p.definition = pgoutput.NewTable(p.OID, string(p.Schema), string(p.Name))
	var names []string
	for _, c := range p.Columns {
		names = append(names, string(c.Name))
	}
	for _, name := range scan.KeyNames() {
		at := capture.MatchColumn(name, names)
		if at < 0 {
			return nil, false
		}
		p.keyNames = append(p.keyNames, names[at])
	}
	for i, wanted := range scan.Columns {
		at := capture.MatchColumn(wanted.Name, names)
		if at < 0 {
			continue
		}
		p.addColumn(p.Columns[at])
		column, read := checksumColumn{scanIndex: i}, &p.definition.Columns[len(columns)]
		switch {
		case wanted.Type == "BLOB":
			column.convert = appendBytea
		case wanted.Type == "BLOB[]":
			column.convert, _ = read.Converter(descriptor.CapturedColumn{Form: descriptor.FormBytes, List: true})
		case strings.HasSuffix(wanted.Type, "[]"):
			column.convert, _ = read.Converter(descriptor.CapturedColumn{Form: descriptor.FormText, List: true})
		}
		columns = append(columns, column)
	}
	return columns, true
}

func hasBounds(array []byte) bool {
	return bytes.HasPrefix(array, []byte("[")) && bytes.HasSuffix(array, []byte("}"))
}

// appendBytea appends the bytes of a bytea, or the text itself if the column has another type.
func appendBytea(dst, text []byte) []byte {
	decoded, err := hex.AppendDecode(dst, bytes.TrimPrefix(text, []byte(`\x`)))
	if err != nil {
		return append(dst, text...)
	}
	return decoded
}

// readChecksums returns the entries of the rows after the cursor of a scan, and the next cursor.
func (p *tablePlan) readChecksums(
	ctx context.Context, conn *pgconn.PgConn, columns []checksumColumn, scan descriptor.ChecksumScan,
) (entries, cursor []byte, _ error) {
	var after []pgoutput.Key
	if len(scan.Cursor) > 0 {
		after = append(after, pgoutput.Key(scan.Cursor))
	}
	sql, parameters := p.selectRows(">", after, scan.Limit)
	result := conn.ExecParams(ctx, sql, asBytes(parameters), nil, nil, nil)
	page, values := rowsum.NewPageBuilder(scan), make([][]byte, len(scan.Columns))
	for cursor == nil && result.NextRow() {
		row := result.Values()
		for i, c := range columns {
			values[c.scanIndex] = row[i]
			// An array with bounds, as in [0:1]={1,2}, must not equal the list that the mirror has written.
			if c.convert != nil && row[i] != nil && !(scan.Target && hasBounds(row[i])) {
				values[c.scanIndex] = c.convert([]byte{}, row[i])
			}
		}
		if page.Add(values) {
			cursor = []byte(pgoutput.KeyOf(capture.AppendFields(nil, row), p.keyIn(p.definition)))
		}
	}
	_, err := result.Close()
	return page.Finish(), cursor, err
}
