// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// paths has the JSON pointers that the ingestor's codec reads from an event.
type paths []string

// known reports whether the host could tell which values are read.
func (p paths) known() bool { return len(p) > 0 }

var (
	pointerEscaper   = strings.NewReplacer("~", "~0", "/", "~1")
	pointerUnescaper = strings.NewReplacer("~0", "~", "~1", "/")
)

// reads reports whether the codec may read a column of the new row.
func (p paths) reads(column string) bool { return p.overlap("/row/" + pointerEscaper.Replace(column)) }

// names is like reads for either row, but is false if the codec takes only whole rows.
func (p paths) names(column string) bool {
	column = pointerEscaper.Replace(column)
	return !p.known() || slices.ContainsFunc(p, func(read string) bool {
		return within(read, "/row/"+column) || within(read, "/old/"+column)
	})
}

func (p paths) overlap(pointer string) bool {
	return !p.known() || slices.ContainsFunc(p, func(read string) bool {
		return within(read, pointer) || within(pointer, read)
	})
}

func within(pointer, parent string) bool { return strings.HasPrefix(pointer+"/", parent+"/") }

// maxOmitted bounds the columns that are reported.
const maxOmitted = 100

// omittedQuery lists the columns of published tables that the server never sends, and whether each is
// generated. attnames is read through JSON because versions before 15 lack it.
const omittedQuery = `SELECT DISTINCT attname, attgenerated <> '', min(tablename::text) OVER (PARTITION BY attname)
FROM pg_catalog.pg_publication_tables p
  JOIN pg_catalog.pg_namespace n ON nspname = schemaname
  JOIN pg_catalog.pg_class c ON relnamespace = n.oid AND relname = tablename
  JOIN pg_catalog.pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped
WHERE pubname = %s AND (NOT (to_jsonb(p)->'attnames') ? attname::text
  OR attgenerated <> '' AND current_setting('server_version_num')::int < 180000)
ORDER BY 1`

// omittedColumns returns, by name, why a column or path that the codec may read is in no event.
func omittedColumns(ctx context.Context, conn *pgconn.PgConn, publication string, read paths) (map[string]string, error) {
	results, err := conn.Exec(ctx, fmt.Sprintf(omittedQuery, literal(publication))).ReadAll()
	if err != nil || len(results) != 1 {
		return nil, err
	}
	reasons, err := unknownPaths(ctx, conn, publication, read)
	if err != nil {
		return nil, err
	}
	for _, row := range results[0].Rows {
		if !read.names(string(row[0])) || len(reasons) == maxOmitted {
			continue
		}
		reason := "it is not in the publication's column list, so a field that reads it is null"
		if string(row[1]) == "t" {
			reason = "the server does not send this generated column, so a field that reads it is null; compute it with SET"
		}
		reasons[fmt.Sprintf("column %s of %s", row[0], row[2])] = reason
	}
	return reasons, nil
}

// eventMembers are the keys of an event.
var eventMembers = []string{"op", "schema", "table", "row", "old"}

// publishedQuery lists the columns of published tables, and whether each can be in an old row. A
// partition may have another replica identity than its root.
const publishedQuery = `SELECT attname, bool_or(relreplident = 'f' OR relkind = 'p' OR EXISTS (
  SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND attnum = ANY (indkey) AND (indisprimary OR indisreplident)))
FROM pg_catalog.pg_publication_tables
  JOIN pg_catalog.pg_namespace n ON nspname = schemaname
  JOIN pg_catalog.pg_class c ON relnamespace = n.oid AND relname = tablename
  JOIN pg_catalog.pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped
WHERE pubname = %s GROUP BY 1`

// unknownPaths returns, by path, why no event can have a value that the codec reads.
func unknownPaths(ctx context.Context, conn *pgconn.PgConn, publication string, read paths) (map[string]string, error) {
	reasons := map[string]string{}
	if !read.known() {
		return reasons, nil
	}
	results, err := conn.Exec(ctx, fmt.Sprintf(publishedQuery, literal(publication))).ReadAll()
	if err != nil || len(results) != 1 {
		return reasons, err
	}
	inOld := map[string]bool{}
	for _, row := range results[0].Rows {
		inOld[string(row[0])] = string(row[1]) == "t"
	}
	for _, pointer := range read {
		if path, reason := explainPath(pointer, inOld); reason != "" && len(reasons) < maxOmitted {
			reasons["path "+path] = reason
		}
	}
	return reasons, nil
}

// explainPath returns the first two steps of a JSON pointer, and why no event has them. The reason is
// empty if one may. inOld has the result of publishedQuery.
func explainPath(pointer string, inOld map[string]bool) (path, reason string) {
	steps := strings.Split(pointer, "/")[1:]
	if len(steps) > 0 && !slices.Contains(eventMembers, steps[0]) {
		return pointerUnescaper.Replace(steps[0]), "an event has only the members " + strings.Join(eventMembers, ", ") +
			", so a field that reads it is null; read a column with PATH 'row.NAME' in a wire schema"
	}
	if len(steps) < 2 || len(inOld) == 0 { // a publication without tables may get any columns
		return "", ""
	}
	column := pointerUnescaper.Replace(steps[1])
	path = steps[0] + "." + column
	old, exists := inOld[column]
	switch {
	case steps[0] != "row" && steps[0] != "old":
		return path, "the member " + steps[0] + " of an event is a string, so a field that reads below it is null"
	case exists && steps[0] == "old" && !old:
		return path, "an old row has only the key, so a field that reads it is null; set REPLICA IDENTITY FULL on the table"
	case exists:
		return path, ""
	}
	for _, other := range slices.Sorted(maps.Keys(inOld)) {
		if strings.EqualFold(other, column) {
			return path, "paths are case-sensitive, so a field that reads it is null; the column is " + quote(other)
		}
	}
	return path, "no published table had this column when the ingestor connected; a field that reads it is null " +
		"until one does"
}

// reportUnchanged names, once each, the columns whose large values an update lacks. An ingestor that
// reads metadata.unchanged handles them itself, and one with known paths does not read them.
func (s *source) reportUnchanged(b *sdk.Batch, columns []byte) {
	if b.Wants(columnUnchanged) || s.paths.known() {
		return
	}
	for name := range bytes.SplitSeq(columns, []byte(",")) {
		if !s.unchanged[string(name)] {
			s.unchanged[string(name)] = true
			b.Unread("column "+string(name), "some updates lack this unchanged large value, which could not be read "+
				"again; set REPLICA IDENTITY FULL on the table, or check metadata.unchanged")
		}
	}
}
