// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5/pgconn"
)

// orderedConstraints has the constraints between rows whose outcome depends on the order of changes.
type orderedConstraints struct {
	// Indexes names the immediate exclusion constraints, and unique indexes that lack a column of the key.
	Indexes []string
	// Reinsertable means that deleting and inserting a row has the effect of updating it.
	Reinsertable bool
	// HasPendingTable means that nervix_pending exists and may be read.
	HasPendingTable bool
	// MayCreate means that the role may create tables in the schema.
	MayCreate bool
}

// orderedConstraintsQuery returns the orderedConstraints of the table $1. $2 and $3 are JSON arrays of the
// key columns and the written ones, and $4 is the pending table. An index counts only if the emitter
// determines all its columns. The bits of tgtype are INSERT 4 and DELETE 8.
const orderedConstraintsQuery = `
WITH tree AS (
  SELECT pg_catalog.to_regclass($1)::oid AS id
  UNION SELECT relid FROM pg_catalog.pg_partition_tree(pg_catalog.to_regclass($1))),
triggers AS (
  SELECT tgconstraint FROM pg_catalog.pg_trigger JOIN tree ON tgrelid = id
  WHERE tgtype & 12 <> 0 AND tgenabled::text IN ('A',
    CASE pg_catalog.current_setting('session_replication_role') WHEN 'replica' THEN 'R' ELSE 'O' END)),
indexes AS (
  SELECT indexrelid, indimmediate, (indisexclusion OR NOT names @> $2::jsonb) AND written AS ordered
  FROM pg_catalog.pg_index JOIN tree ON indrelid = id,
    LATERAL (SELECT coalesce(jsonb_agg(attname), '[]') AS names,
        bool_and($3::jsonb ? attname OR attgenerated <> '') IS NOT FALSE AS written
      FROM pg_catalog.pg_attribute WHERE attrelid = id AND attnum = ANY (indkey[0:indnkeyatts - 1])) indexed
  WHERE indisunique OR indisexclusion)
SELECT json_build_object(
  'Indexes', ARRAY(SELECT indexrelid::regclass FROM indexes WHERE ordered AND indimmediate LIMIT 20),
  'Reinsertable', NOT (relhasrules OR pg_catalog.row_security_active(oid) OR EXISTS (TABLE triggers)
    OR EXISTS (SELECT FROM indexes WHERE NOT indimmediate)
    OR EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = oid AND attnum > 0 AND NOT attisdropped
      AND attgenerated = '' AND NOT $3::jsonb ? attname)),
  'MayCreate', pg_catalog.has_schema_privilege(relnamespace, 'CREATE'),
  'HasPendingTable', pg_catalog.has_table_privilege(pg_catalog.to_regclass($4), 'SELECT'))
FROM pg_catalog.pg_class WHERE oid = pg_catalog.to_regclass($1)`

// orderedConstraints reads the catalog. The result is zero unless changes are applied by key.
func (t *target) orderedConstraints(ctx context.Context, conn *pgconn.PgConn) (c orderedConstraints, err error) {
	if !t.updating || len(t.keyNames) == 0 {
		return c, nil
	}
	var names []string
	for _, v := range t.values {
		names = append(names, v.Name)
	}
	key, _ := json.Marshal(t.keyNames)
	written, _ := json.Marshal(names)
	parameters := [][]byte{[]byte(t.table), key, written, []byte(t.pendingTable)}
	result := conn.ExecParams(ctx, orderedConstraintsQuery, parameters, nil, nil, nil).Read()
	if len(result.Rows) == 0 {
		return c, result.Err
	}
	err = json.Unmarshal(result.Rows[0][0], &c)
	return c, err
}

// planConstraints sets p.reinserts and p.pending.
func (t *target) planConstraints(ctx context.Context, conn *pgconn.PgConn, p *plan) error {
	c, err := t.orderedConstraints(ctx, conn)
	p.reinserts = len(c.Indexes) > 0 && c.Reinsertable && (c.HasPendingTable || c.MayCreate)
	switch {
	case p.reinserts, p.comparesSpellings:
		p.pending = t.planPending(p)
	case c.HasPendingTable: // rows may have been pending when the table was altered
		pending := t.planPending(p)
		found := conn.ExecParams(ctx, "SELECT"+pending.rows+" LIMIT 1", nil, nil, nil, nil).Read()
		if found.CommandTag.RowsAffected() > 0 {
			p.pending = pending
		}
		return found.Err
	}
	return err
}
