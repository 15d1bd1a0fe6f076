// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Row security raises an error for an insert or upsert that it forbids, but silently leaves out rows from
// an UPDATE, DELETE or SELECT. The sink handles that as follows:
//
//   - If it can see a row that it may not update or delete, the change is rejected and stays pending.
//   - It inserts no row that it could not see afterwards, because no later change would find that.
//   - A policy can still come to hide a row, which then looks like a missing one. While that is possible the
//     sink has a warning, and a delete that finds no row marks the emitter as incomplete.

// rowSecurity describes the policies that apply to the user on a table. It is zero if none do.
type rowSecurity struct {
	Active bool
	// HidesRows means that a SELECT may leave out rows.
	HidesRows bool
	// DeletesVisible means that the policies let the user delete each row that it can see.
	DeletesVisible bool
	// KeepsRows means that a rule or a trigger may keep a deleted row on purpose.
	KeepsRows bool
}

// rowSecurityQuery returns the rowSecurity of the table $1. For a view it considers the tables that the
// view reads, also through other views, and assumes the worst of their policies. The bits of tgtype are
// BEFORE 2, DELETE 8 and INSTEAD 64. The values of polcmd are r for SELECT, d for DELETE and * for all.
const rowSecurityQuery = `
WITH RECURSIVE target AS (SELECT oid AS id, relkind FROM pg_catalog.pg_class WHERE oid = pg_catalog.to_regclass($1)),
reads (reader, id) AS (
  SELECT 0::oid, id FROM target
  UNION
  SELECT ev_class, refobjid FROM reads
    JOIN pg_catalog.pg_class v ON v.oid = id AND relkind = 'v'
    JOIN pg_catalog.pg_rewrite w ON ev_class = id
    JOIN pg_catalog.pg_depend ON classid = 'pg_catalog.pg_rewrite'::regclass AND objid = w.oid
      AND refclassid = 'pg_catalog.pg_class'::regclass),
policies AS (
  SELECT polpermissive AS permissive, polcmd IN ('r', '*') AS selects, polcmd IN ('d', '*') AS deletes,
    pg_catalog.pg_get_expr(polqual, polrelid) AS condition
  FROM pg_catalog.pg_policy
  WHERE polrelid = pg_catalog.to_regclass($1) AND polqual IS NOT NULL AND EXISTS (
    SELECT FROM pg_catalog.unnest(polroles) r
    WHERE CASE r WHEN 0 THEN true ELSE pg_catalog.pg_has_role(r, 'USAGE') END))
SELECT json_build_object(
  'Active', true,
  'HidesRows', NOT EXISTS (SELECT FROM policies WHERE selects AND permissive AND condition = 'true')
    OR EXISTS (SELECT FROM policies WHERE selects AND NOT permissive AND condition <> 'true'),
  'DeletesVisible', relkind <> 'v'
    AND NOT EXISTS (SELECT FROM policies WHERE deletes AND NOT selects AND NOT permissive AND condition <> 'true')
    AND NOT EXISTS (SELECT FROM policies s WHERE selects AND permissive AND NOT EXISTS (
      SELECT FROM policies d WHERE deletes AND permissive AND d.condition IN ('true', s.condition))),
  'KeepsRows', EXISTS (SELECT FROM pg_catalog.pg_rewrite WHERE ev_class = c.id AND ev_type = '4')
    OR EXISTS (SELECT FROM pg_catalog.pg_trigger WHERE tgrelid = c.id AND tgtype & 8 <> 0 AND tgtype & 66 <> 0))
FROM target c
WHERE pg_catalog.row_security_active(c.id) OR relkind = 'v' AND EXISTS (
  SELECT FROM reads
    JOIN pg_catalog.pg_class v ON v.oid = reader
    JOIN pg_catalog.pg_class b ON b.oid = reads.id
    JOIN pg_catalog.pg_roles o ON o.oid = v.relowner
  WHERE b.relrowsecurity AND CASE
    WHEN EXISTS (SELECT FROM pg_catalog.pg_options_to_table(v.reloptions)
      WHERE CASE option_name WHEN 'security_invoker' THEN option_value::bool END)
    THEN pg_catalog.row_security_active(b.oid)
    ELSE NOT (rolsuper OR rolbypassrls)
      AND (b.relforcerowsecurity OR NOT pg_catalog.pg_has_role(o.oid, b.relowner, 'USAGE')) END)`

// readRowSecurity runs rowSecurityQuery.
func (t *target) readRowSecurity(ctx context.Context, conn *pgconn.PgConn) (r rowSecurity, _ error) {
	result := conn.ExecParams(ctx, rowSecurityQuery, [][]byte{[]byte(t.table)}, nil, nil, nil).Read()
	if len(result.Rows) == 0 {
		return r, result.Err
	}
	err := json.Unmarshal(result.Rows[0][0], &r)
	return r, err
}

// verifiesDeletes reports whether a row that outlives its delete proves that a policy has kept it.
func (r rowSecurity) verifiesDeletes() bool { return r.Active && !r.KeepsRows }

// refreshRowSecurity brings the plan's policies up to date for the current transaction, and updates the
// warning. The transaction must have locked the table, after which no policy can change.
func (t *transaction) refreshRowSecurity(ctx context.Context) (err error) {
	if !t.target.updating {
		return nil
	}
	t.plan.security = rowSecurity{}
	if t.mayHavePolicies {
		t.plan.security, err = t.target.readRowSecurity(ctx, t.conn)
	}
	if err == nil {
		t.warnOfHiddenRows(t.plan.security)
	}
	return err
}

func (s *sink) warnOfHiddenRows(r rowSecurity) {
	warning := ""
	if r.HidesRows {
		warning = fmt.Sprintf("row security may hide rows of %s from the user, and a change of a hidden row would "+
			"leave it as it is; add a policy FOR SELECT TO the user USING (true)", s.target.table)
	}
	s.warnings.Set("row security", warning)
}

// returning returns the clause that makes the server reject an inserted row which the user could not
// see, or "" if it sees all.
func (p *plan) returning() string {
	if !p.security.HidesRows {
		return ""
	}
	return " RETURNING " + quote(p.columns[0].name)
}

// errRowSecurity is handled like the server's own error for a row that a policy forbids.
var errRowSecurity = &pgconn.PgError{Code: insufficientPrivilege, Routine: "ExecWithCheckOptions"}

// checkSurvivors returns errRowSecurity if a query among the results has found a row. Those queries look
// for the rows that a policy keeps from being deleted or updated.
func checkSurvivors(results []*pgconn.Result) error {
	for _, result := range results {
		if result.CommandTag.Select() && result.CommandTag.RowsAffected() > 0 {
			return errRowSecurity
		}
	}
	return nil
}

// unlockableSQL returns a query that has a row if the user may not update one of the rows that it can see
// in a FROM and WHERE clause, whose table is t. A row lock applies the policies of UPDATE.
func unlockableSQL(rows string) string {
	return "SELECT WHERE (SELECT count(*) " + rows + ") > (SELECT count(*) FROM (SELECT " + rows +
		" FOR NO KEY UPDATE OF t) locked)"
}

// doubtDeletes is called before some deletes with a query for their rows. It reports one of them as
// doubtful if a policy could make it fail unnoticed.
func (t *transaction) doubtDeletes(ctx context.Context, deletes []int32, findSQL string, keys [][]byte) error {
	security := t.plan.security
	if security.KeepsRows && !security.DeletesVisible {
		t.doubt(deletes[0], "row security may ignore deletes from "+t.target.table+", which its trigger or rule "+
			"keeps the sink from checking; add a policy FOR DELETE USING (true), and delete the remaining rows")
		return nil
	}
	if !security.HidesRows {
		return nil
	}
	found := t.conn.ExecParams(ctx, findSQL, keys, nil, allBinary, nil).Read()
	if found.Err == nil && found.CommandTag.RowsAffected() < int64(len(deletes)) {
		t.doubt(deletes[0], "a delete has found no row in "+t.target.table+", so row security may hide one; "+
			"add a policy FOR SELECT USING (true), and delete the remaining rows")
	}
	return found.Err
}

// doubt makes the answer to a payload mark the emitter as incomplete, unless the payload is rejected.
func (t *transaction) doubt(row int32, reason string) {
	if t.nulled == nil {
		t.nulled = map[int]string{}
	}
	t.nulled[int(row)] = descriptor.Doubtful + reason
}
