// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/rowsum"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// rowMarker starts each row of a scan, which distinguishes it from an error in the middle of a response.
const rowMarker = 0xff

// checksumTable is sdk.Connector.Checksum.
func checksumTable(ctx context.Context, r sdk.ChecksumRequest) (page descriptor.ChecksumPage, _ error) {
	c, err := newClient(sdk.SinkRequest{Client: r.Client})
	if err != nil {
		return page, sdk.Definitive(err)
	}
	s := &sink{client: c}
	if err := s.setTable(r.Options["table"]); err != nil {
		return page, err
	}
	page.NoNullLists = true
	tables, err := query[struct{ Incarnation, Engine string }](ctx, c,
		"SELECT toString((uuid, metadata_modification_time)) AS Incarnation, engine AS Engine FROM system.tables "+
			"WHERE database = "+quoteText(s.database)+" AND name = "+quoteText(s.table))
	if err != nil || len(tables) == 0 {
		return page, s.failure(err)
	}
	page.Incarnation, page.HidesTruncation = tables[0].Incarnation, true
	if r.Scan.Limit > 0 {
		page.Entries, page.Cursor, err = s.readChecksums(ctx, r.Scan, consistentReadSettings(tables[0].Engine))
		return page, s.failure(err)
	}
	columns, err := s.readColumns(ctx)
	for _, c := range columns {
		hasDefault := c.Kind != "" || !strings.HasPrefix(c.Type, "Nullable(")
		page.Columns = append(page.Columns, descriptor.ExistingColumn{Name: c.Name, HasDefault: hasDefault})
	}
	return page, s.failure(err)
}

// readChecksums returns the entries of the rows after the cursor of a scan, and the next cursor.
func (s *sink) readChecksums(
	ctx context.Context, scan descriptor.ChecksumScan, settings url.Values,
) (entries, cursor []byte, _ error) {
	columns, err := s.readColumns(ctx)
	if err != nil {
		return nil, nil, err
	}
	sql, err := checksumQuery(s.quotedTable(), columns, scan)
	if err != nil {
		return nil, nil, err
	}
	body, err := s.client.post(ctx, []byte(sql), settings)
	if err != nil {
		return nil, nil, err
	}

	// If the client has truncated the response, the page ends with its last whole row.
	truncated := len(body) == maxResponseBytes
	encoder, values, rows := rowsum.NewEncoder(scan), make([][]byte, len(scan.Columns)+len(scan.Key)), 0
	for ; len(body) > 0; rows++ {
		rest, ok := cutRow(body, values)
		if !ok && truncated && rows > 0 {
			break
		}
		if !ok {
			return nil, nil, errors.New("the server has interrupted the scan, or a row exceeds 16 MiB")
		}
		body = rest
		entries = encoder.AppendTexts(entries, values)
		cursor = cursor[:0]
		for _, text := range values[len(scan.Columns):] {
			cursor = rowsum.AppendValue(cursor, text)
		}
	}
	if rows < scan.Limit && !truncated {
		return entries, nil, nil
	}
	return entries, cursor, nil
}

// checksumQuery selects rowMarker, the text of each column of a scan, and the values of the cursor.
func checksumQuery(table string, columns []tableColumn, scan descriptor.ChecksumScan) (string, error) {
	names := namesOf(columns)
	var texts, key, after []string
	for _, wanted := range scan.Columns {
		text := "NULL"
		if at := capture.MatchColumn(wanted.Name, names); at >= 0 {
			text = textExpression(columns[at], wanted.Type)
		}
		texts = append(texts, text)
	}
	cursor, _ := rowsum.SplitKey(scan.Cursor, len(scan.Key)) // nil for the first page
	for i, name := range scan.KeyNames() {
		at := capture.MatchColumn(name, names)
		if at < 0 {
			return "", fmt.Errorf("it has no column %q", name)
		}
		key = append(key, quoteName(names[at]))
		texts = append(texts, "toString("+key[i]+")")
		if cursor != nil {
			after = append(after, fmt.Sprintf("CAST(unhex('%x'), %s)", cursor[i], quoteText(columns[at].Type)))
		}
	}
	sql := fmt.Sprintf("SELECT toUInt8(%d)", rowMarker)
	for _, text := range texts {
		sql += ", CAST(" + text + " AS Nullable(String))"
	}
	sql += " FROM " + table + " FINAL"
	order := strings.Join(key, ", ")
	if cursor != nil { // a comparison of tuples alone would not use the index
		sql += fmt.Sprintf(" WHERE %s >= %s AND (%s) > (%s)", key[0], after[0], order, strings.Join(after, ", "))
	}
	return fmt.Sprintf("%s ORDER BY %s LIMIT %d FORMAT RowBinary", sql, order, scan.Limit), nil
}

// textExpression converts a column to the text that package rowsum expects for a SQL type.
func textExpression(c tableColumn, sqlType string) string {
	format := "toString(%s)"
	if strings.Contains(c.Type, "DateTime") {
		format = "toString(%s, 'UTC')"
	}
	if !strings.HasPrefix(c.Type, "Array(") {
		return fmt.Sprintf(format, quoteName(c.Name))
	}
	if sqlType == "BLOB[]" {
		format = "base64Encode(%s)"
	}
	return "toJSONString(arrayMap(x -> " + fmt.Sprintf(format, "x") + ", " + quoteName(c.Name) + "))"
}

// cutRow decodes a row of checksumQuery into values, which alias body. ok is false if body does not
// start with a whole row.
func cutRow(body []byte, values [][]byte) (rest []byte, ok bool) {
	rest, ok = bytes.CutPrefix(body, []byte{rowMarker})
	for i := range values {
		if !ok || len(rest) == 0 {
			return nil, false
		}
		isNull := rest[0] != 0
		values[i], rest = nil, rest[1:]
		if isNull {
			continue
		}
		length, n := binary.Uvarint(rest)
		if n <= 0 || length > uint64(len(rest)-n) {
			return nil, false
		}
		values[i], rest = rest[n:][:length], rest[n:][length:]
	}
	return rest, ok
}
