// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"slices"
	"strings"
)

// The server can consider two keys equal that differ for the host, such as 'Bob' and 'bob' in a
// citext column. Their changes arrive in any order, so the delete of one could remove the row of the
// other. A change therefore applies only to the row that has its exact spelling. A new row whose
// key is taken by another spelling is pending until that one is deleted.

// hasSpellings reports whether a column can store equal values with different texts, given values of
// an NSPL type. It assumes so for types that it does not know.
func hasSpellings(source string, typ pgType) bool {
	if typ.nondeterministic {
		return true
	}
	// Only a string can choose a spelling, and a modifier such as that of numeric(9,2) normalizes it.
	if !strings.Contains(source, "STRING") || typ.hasModifier || typ.category == categoryEnum {
		return false
	}
	return !slices.Contains([]uint32{
		oidText, oidVarchar, oidUUID, oidBytea, oidBool, oidInt2, oidInt4, oidInt8, oidDate, oidTimestamp, oidTimestamptz,
	}, typ.oid)
}

// sameSpelling returns the condition that two SQL expressions have the same text.
func sameSpelling(a, b string) string {
	return a + `::text COLLATE pg_catalog."C" = ` + b + "::text"
}

// sameKey returns the condition that two values of a key column are equal for the host. It can use
// an index on the column.
func (c column) sameKey(a, b string) string {
	equal := a + " = " + b
	if c.typ.operatorSchema != "" {
		equal = a + " OPERATOR(" + c.typ.operatorSchema + ".=) " + b
	}
	if c.hasSpellings {
		return equal + " AND " + sameSpelling(a, b)
	}
	return equal
}

// spellingFilter returns the WHERE clause that keeps DO UPDATE from changing the row of another
// spelling, or "" if the key has no spellings.
func (t *target) spellingFilter(p *plan) string {
	var conditions []string
	for _, i := range p.viewKey {
		if c := p.columns[i]; c.hasSpellings {
			conditions = append(conditions, sameSpelling(t.table+"."+quote(c.name), "EXCLUDED."+quote(c.name)))
		}
	}
	if len(conditions) == 0 {
		return ""
	}
	return " WHERE " + strings.Join(conditions, " AND ")
}

// storeSkipped makes the rows pending that an upsert has skipped because of another spelling.
func (t *transaction) storeSkipped(ctx context.Context, rows []int32) error {
	found := t.conn.ExecParams(ctx, t.plan.findSQL, t.keyArrays(rows), nil, allBinary, nil).Read()
	if found.Err != nil || found.CommandTag.RowsAffected() == int64(len(rows)) {
		return found.Err
	}
	return t.storePending(ctx, t.writer.arrays(rows))
}
