// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"encoding/json"
	"log/slog"

	"github.com/jackc/pgx/v5/pgconn"
)

// orderedConstraintsQuery names the constraints between rows of the table $1 whose outcome depends on the
// order of changes: foreign keys, and unique indexes that lack one of the key columns in the JSON array $2.
// An index counts only if all its columns are among the written ones, $3.
const orderedConstraintsQuery = `
SELECT conname::text FROM pg_catalog.pg_constraint
WHERE contype = 'f' AND conparentid = 0 AND pg_catalog.to_regclass($1) IN (conrelid, confrelid)
UNION
SELECT indexrelid::regclass::text FROM pg_catalog.pg_index,
  LATERAL (SELECT coalesce(jsonb_agg(attname), '[]') AS names FROM pg_catalog.pg_attribute
    WHERE attrelid = indrelid AND attnum = ANY (indkey[0:indnkeyatts - 1])) indexed
WHERE indrelid = pg_catalog.to_regclass($1) AND indisunique AND NOT names @> $2::jsonb AND names <@ $3::jsonb
ORDER BY 1 LIMIT 20`

// warnOfConstraints logs the constraints that can reject valid changes of an updating view. Changes are
// merged by key, so two rows that swap a unique value each conflict with the other's old one.
func (t *target) warnOfConstraints(ctx context.Context, conn *pgconn.PgConn, log *slog.Logger) error {
	if !t.updating || len(t.keyNames) == 0 {
		return nil
	}
	var names []string
	for _, v := range t.values {
		names = append(names, v.Name)
	}
	key, _ := json.Marshal(t.keyNames)
	written, _ := json.Marshal(names)
	result := conn.ExecParams(ctx, orderedConstraintsQuery, [][]byte{[]byte(t.table), key, written}, nil, nil, nil).Read()
	for _, row := range result.Rows {
		log.Warn("a constraint can reject valid changes and leave stale rows, because the changes of different keys "+
			"are not ordered; drop it, or make the index non-unique", "table", t.table, "constraint", string(row[0]))
	}
	return result.Err
}
