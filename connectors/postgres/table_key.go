// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/connectors/postgres/pgoutput"
)

// uniqueKey is a unique index on plain columns that covers all rows of its table.
type uniqueKey struct {
	// OID is that of the constraint if there is one, which REINDEX CONCURRENTLY preserves.
	OID uint32
	// Columns has the Number of each column, in the order of the index.
	Columns []int
	// Identity means that the index is the table's replica identity.
	Identity, Deferrable bool
	// HiddenSchema names a schema that has an operator class of the key, and that the user may not use.
	HiddenSchema string
}

// keyPlan describes how the rows of a table are identified.
type keyPlan struct {
	// rowKey identifies rows in the log and orders the scan. keyNames has the names of its columns.
	rowKey   uniqueKey
	keyNames []string
	// uniqueKey makes the declared key unique.
	uniqueKey uniqueKey
	// indirect means that the declared key is not rowKey, so changes carry descriptor.RowIDs.
	indirect bool
	// deferrable means that rows can share the declared key within a transaction.
	deferrable bool
	// keyVersion changes if either key is dropped and created again. Rows may have shared it meanwhile.
	keyVersion uint32
}

// planKey validates the declared key of a SQL table, given as column numbers, and sets p.keyPlan. It returns
// what is wrong with the table, or "".
func (p *tablePlan) planKey(name string, declared []int) (problem string) {
	unique, problem := p.findUniqueKey(name, declared)
	if problem != "" {
		return problem
	}

	// If no index is the replica identity, the server logs whole rows or rejects updates and deletes.
	rowKey := unique
	if first := p.Keys[0]; first.Identity && !containsAll(first.Columns, declared) {
		rowKey = first
	}
	p.indirect = !containsAll(rowKey.Columns, declared)
	p.uniqueKey = unique
	p.deferrable = unique.Deferrable
	if p.indirect && rowKey.Deferrable {
		return fmt.Sprintf("has a deferrable key with fewer columns; declare PRIMARY KEY (%s)", p.columnList(rowKey.Columns))
	}
	for _, leaf := range p.Leaves {
		if len(leaf.Identity) > 0 && !containsAll(leaf.Identity, rowKey.Columns) {
			return fmt.Sprintf("has a partition that does not log its key; run ALTER TABLE %s REPLICA IDENTITY FULL", leaf.Name)
		}
	}

	// The scan reads the row key even if it is not declared.
	version := fmt.Sprintln(unique.OID, rowKey.OID)
	for _, number := range rowKey.Columns {
		if c := p.column(number); p.definition.Index(string(c.Name)) < 0 {
			p.addColumn(c)
			p.parts = append(p.parts, c.Labels...)
			version += fmt.Sprintln(c.Name, c.BaseType)
		}
	}
	p.keyVersion = shortHash(version)
	return p.setRowKey(rowKey)
}

// findUniqueKey returns a key that makes the declared columns unique, or why they cannot be a table's key.
func (p *tablePlan) findUniqueKey(name string, declared []int) (_ uniqueKey, problem string) {
	found := slices.IndexFunc(p.Keys, func(k uniqueKey) bool { return containsAll(declared, k.Columns) })
	nullable := slices.IndexFunc(declared, p.isNullable)
	others := p.nonNullKeys()
	switch {
	case found < 0 && len(others) > 0:
		problem = fmt.Sprintf("has another key; declare PRIMARY KEY (%s), or run ALTER TABLE %s ADD UNIQUE (%s)",
			p.columnList(others[0].Columns), name, p.columnList(declared))
	case found < 0:
		problem = fmt.Sprintf("has no unique key; run ALTER TABLE %s ADD PRIMARY KEY (%s)", name, p.columnList(declared))
	case nullable >= 0:
		problem = fmt.Sprintf("allows nulls in the declared key; run ALTER TABLE %s ALTER %s SET NOT NULL",
			name, p.columnList(declared[nullable:nullable+1]))
	default:
		return p.Keys[found], ""
	}
	return uniqueKey{}, problem
}

func (p *tablePlan) setRowKey(key uniqueKey) (problem string) {
	p.rowKey = key
	for _, number := range key.Columns {
		c := p.column(number)
		if !c.Sent {
			return "has a key column that the server does not send; add it to the publication's column list"
		}
		p.keyNames = append(p.keyNames, string(c.Name))
	}
	return ""
}

// keyQuery returns a row if the key with the uniqueKey.OID $1 exists.
const keyQuery = `SELECT 1 FROM pg_catalog.pg_constraint WHERE oid = $1
UNION ALL SELECT 1 FROM pg_catalog.pg_index WHERE indexrelid = $1 AND indisvalid`

// hasKey reports whether a key of a plan still exists. If so, it has held since the plan was made, because
// a key that is created again has another OID. It must be called within l.use.
func (l *lookups) hasKey(ctx context.Context, key uniqueKey) (bool, error) {
	rows, err := l.query(ctx, keyQuery, fmt.Sprint(key.OID))
	return len(rows) > 0, err
}

// alterLockQuery returns a row if a transaction that may have altered the relation $1 has not ended.
const alterLockQuery = `SELECT 1 FROM pg_catalog.pg_locks WHERE relation = $1 AND mode = 'AccessExclusiveLock' AND granted`

// keyHeld reports whether the key of a table is known to have held for the changes that follow the
// definition of a relation. A failed query sets the error of the stream.
//
// The server repeats that definition after each ALTER TABLE. It shows only the replica identity, which may
// cover the old key or be unrelated to it, so the catalog has to decide.
func (s *snapshots) keyHeld(t *trackedSource, relation uint32) (held bool) {
	l := &s.lookups
	err := l.use(s.stream.ctx, func(ctx context.Context) error {
		// The transaction that is being streamed may have dropped the key, and not be visible yet.
		locks, err := l.query(ctx, alterLockQuery, fmt.Sprint(relation))
		if err != nil || len(locks) > 0 {
			visible, err := l.awaitVisible(ctx, []*largeValue{{transaction: s.stream.transaction}})
			if len(visible) == 0 {
				return err
			}
		}
		held, err = l.hasKey(ctx, t.plan.uniqueKey)
		if err != nil || held {
			return err
		}
		// A dropped table takes its key along, and no snapshot could replace its last changes.
		tables, err := l.query(ctx, "SELECT 1 FROM pg_catalog.pg_class WHERE oid = $1", fmt.Sprint(t.plan.OID))
		held = err == nil && len(tables) == 0
		return err
	})
	if err != nil && s.stream.err == nil {
		s.stream.err = fmt.Errorf("checking the key of table %s: %s", t.Source, cause(err))
	}
	return held
}

func (d *sourceTable) nonNullKeys() []uniqueKey {
	return slices.DeleteFunc(slices.Clone(d.Keys), func(k uniqueKey) bool {
		return slices.ContainsFunc(k.Columns, d.isNullable)
	})
}

func (d *sourceTable) isNullable(number int) bool { return !d.column(number).NotNull }

// column returns the column with a Number, or zero if there is none.
func (d *sourceTable) column(number int) sourceColumn {
	for _, c := range d.Columns {
		if c.Number == number {
			return c
		}
	}
	return sourceColumn{}
}

// columnList returns the quoted names of columns, for a message.
func (d *sourceTable) columnList(numbers []int) string {
	var names []string
	for _, number := range numbers {
		names = append(names, string(d.column(number).UTF8Name))
	}
	return quoteAll(names, ", ")
}

func containsAll(set, subset []int) bool {
	return !slices.ContainsFunc(subset, func(n int) bool { return !slices.Contains(set, n) })
}

// shortHash returns a nonzero hash that takes little of the limited room in a tableState.
func shortHash(text string) uint32 { return max(uint32(xxh3.HashString(text)), 1) }

// appendRowID appends the id of a row for descriptor.RowIDs. Tables store it, so it must not change.
func appendRowID(dst []byte, key pgoutput.Key) []byte {
	digest := sha256.Sum256([]byte(key))
	return base64.RawURLEncoding.AppendEncode(dst, digest[:16])
}
