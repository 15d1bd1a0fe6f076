// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"slices"
)

// earlierWriters has the transactions that were writing when the source was opened, by the OID of
// the table or partition. An earlier session may have streamed one whose commit is not visible yet,
// so a chunk of that table must wait for it. A transaction keeps its locks until it is visible.
type earlierWriters map[uint32][]uint32

// writersQuery returns each relation of the database with each transaction that may have changed
// it, including prepared ones. It needs no privilege.
const writersQuery = `WITH locks AS MATERIALIZED (SELECT * FROM pg_catalog.pg_locks WHERE granted)
SELECT DISTINCT written.relation, own.transactionid FROM locks written JOIN locks own USING (virtualtransaction)
WHERE written.locktype = 'relation' AND written.mode NOT IN ('AccessShareLock', 'RowShareLock')
  AND written.database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database())
  AND own.locktype = 'transactionid' AND own.mode = 'ExclusiveLock'`

// readWriters lists the transactions that are writing now. It must be called within l.use.
func (l *lookups) readWriters(ctx context.Context) (earlierWriters, error) {
	rows, err := l.query(ctx, writersQuery)
	writers := earlierWriters{}
	for _, row := range rows {
		relation := parseID(row[0])
		writers[relation] = append(writers[relation], parseID(row[1]))
	}
	return writers, err
}

// of returns a transaction that may have written to a table, or 0 if there is none.
func (w earlierWriters) of(plan *tablePlan) (xid uint32) {
	if xids := w[plan.OID]; len(xids) > 0 {
		return xids[0]
	}
	for _, leaf := range plan.Leaves {
		if xids := w[leaf.OID]; len(xids) > 0 {
			return xids[0]
		}
	}
	return 0
}

// forgetVisible stops waiting for the transactions that a query has seen.
func (s *snapshots) forgetVisible(v visibility) {
	s.unseen = slices.DeleteFunc(s.unseen, v.sees)
	for relation, xids := range s.writers {
		s.writers[relation] = slices.DeleteFunc(xids, v.sees)
	}
}

// awaitedTransaction returns a transaction that the next chunk of a table must wait for, or 0.
func (s *snapshots) awaitedTransaction(t *trackedSource) (xid uint32) {
	if len(s.unseen) > 0 {
		return s.unseen[0]
	}
	return s.writers.of(t.plan)
}

// nextToScan returns the first table whose scan has not ended, or nil. It prefers those that wait
// for no earlier writer.
func (s *snapshots) nextToScan() (next *trackedSource) {
	for _, t := range s.tables {
		switch {
		case !t.scanning() || t.ahead.Ended:
		case s.writers.of(t.plan) == 0:
			return t
		case next == nil:
			next = t
		}
	}
	return next
}
