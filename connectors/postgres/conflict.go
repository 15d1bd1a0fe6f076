// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
)

// uniqueKeysQuery lists the unique indexes of the table $1 and its partitions. For each it returns the
// key columns as a JSON array, and whether ON CONFLICT can name them. That needs a plain index of the
// table itself and the privilege to read its columns, and would subject the rows to SELECT policies.
const uniqueKeysQuery = `
WITH tree AS (
  SELECT pg_catalog.to_regclass($1)::oid AS id
  UNION SELECT relid FROM pg_catalog.pg_partition_tree(pg_catalog.to_regclass($1)))
SELECT json_agg(attname), bool_and(id = pg_catalog.to_regclass($1) AND indisvalid AND indimmediate
  AND indpred IS NULL AND indexprs IS NULL
  AND pg_catalog.has_column_privilege(id, attnum, 'SELECT') AND NOT pg_catalog.row_security_active(id))
FROM pg_catalog.pg_index JOIN tree ON indrelid = id
  JOIN pg_catalog.pg_attribute ON attrelid = id AND attnum = ANY (indkey[0:indnkeyatts - 1])
WHERE indisunique GROUP BY indexrelid ORDER BY indexrelid`

// conflictClause returns the ON CONFLICT clause for the table as it is now, or "".
//
// The emitter's own clause must not cover a key that a sequence generates. If the sequence lagged
// behind the table, the clause would drop a new row or overwrite an unrelated one. Such a key is left
// uncovered, so that its conflicts are errors, which diagnose blames on the sequence.
//
// SQL cannot cover all keys but one. DO NOTHING without columns is therefore narrowed to at most one
// other key, and skipsConflicts tells the caller to skip the rows that fail on the remaining ones.
func (t *target) conflictClause(
	ctx context.Context, conn *pgconn.PgConn,
) (clause string, skipsConflicts bool, err error) {
	if t.conflict == "" {
		return "", false, nil
	}
	omitted, _, err := t.omittedColumns(ctx, conn, &pgconn.PgError{})
	if err != nil {
		return "", false, err
	}
	isGenerated := func(key []string) bool {
		return slices.ContainsFunc(omitted, func(c omittedColumn) bool {
			return c.generated() && slices.Contains(key, c.name)
		})
	}
	if isGenerated(t.keyNames) {
		return "", false, nil
	}
	if len(t.keyNames) > 0 {
		return t.conflict, false, nil
	}
	result := conn.ExecParams(ctx, uniqueKeysQuery, [][]byte{[]byte(t.table)}, nil, nil, nil).Read()
	for _, row := range result.Rows {
		var key []string
		if err := json.Unmarshal(row[0], &key); err != nil {
			return "", false, err
		}
		if isGenerated(key) {
			skipsConflicts = true
		} else if clause == "" && string(row[1]) == "t" {
			clause = " ON CONFLICT (" + quoteAll(key, ", ") + ") DO NOTHING"
		}
	}
	if !skipsConflicts {
		clause = t.conflict
	}
	return clause, skipsConflicts, result.Err
}
