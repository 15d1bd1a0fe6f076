// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/upstream"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// tableShare is the part of a group that belongs to one of the tables that share the ingestor.
type tableShare struct {
	decoder codec.Decoder // nil until the table has a change
	rows    []int32       // of the source batch
	decoded codec.Decoded
	// last is the sequence of the table's latest change, or 0 if a later one may have gone unnoticed.
	last int64
}

// tableSplit is the working memory of decodeTables.
type tableSplit struct {
	shares []tableShare // by route
	// active lists the shares that have rows.
	active []int
	// stamps is by row of the group.
	stamps []upstream.Stamp
	// foreign has, by row of the group, how many rows directly before it are not for its table, or 0.
	foreign []int64
	// nextArrival is that of the first delivery after those that split has seen.
	nextArrival uint64
	// counts is the scratch space of tablesEnd.
	counts []int
}

// tableNumber returns descriptor.ChangeTable of a change, or 0. Sources write it first.
func tableNumber(change []byte) (number int) {
	const member = `"` + descriptor.ChangeTable + `":`
	digits, first := bytes.CutPrefix(change, []byte("{"+member))
	if !first {
		_, digits, _ = bytes.Cut(change, []byte(member))
	}
	for _, c := range digits[:min(len(digits), 9)] {
		if c < '0' || c > '9' {
			break
		}
		number = number*10 + int(c-'0')
	}
	return number
}

// assign adds a row to the share of a table.
func (s *tableSplit) assign(table int, row int32, sequence int64) {
	share := &s.shares[table]
	if len(share.rows) == 0 {
		s.active = append(s.active, table)
	}
	share.rows = append(share.rows, row)
	share.last = sequence
}

func (s *tableSplit) reset() {
	for _, table := range s.active {
		share := &s.shares[table]
		share.decoded.Release()
		share.rows, share.decoded = share.rows[:0], codec.Decoded{}
	}
	s.active = s.active[:0]
}

// tablesEnd returns the end of the longest group from a row on in which no table has more than groupRows changes.
func (g *group) tablesEnd(source arrow.RecordBatch, from int) int {
	payloads, split := source.Column(connector.SourcePayload).(*array.Binary), &g.tables
	split.counts = append(split.counts[:0], make([]int, len(split.shares))...)
	most, common := 0, 0
	for row := from; row < payloads.Len(); row++ {
		if table := g.i.tableNumbered(tableNumber(payloads.Value(row))); table != allTables {
			split.counts[table]++
			most = max(most, split.counts[table])
		} else if payloads.ValueLen(row) > 0 {
			common++
		}
		if most+common > groupRows {
			return row
		}
	}
	return payloads.Len()
}

// split assigns the changes of the group to their tables, and sets tableSplit.foreign.
//
// A table stores a change that follows a gap in the sequence, until it knows that no missing row is its own. The
// count of foreign rows shows that at once. That count is certain only among first deliveries that have all passed
// through here with a payload, so any other row makes all tables start again.
func (g *group) split() {
	split, payloads := &g.tables, g.payloads()
	split.foreign = append(split.foreign[:0], make([]int64, len(g.tokens))...)
	faulty := g.batch.Column(connector.SourceError)
	certain := g.again == 0 && ack.Arrival(g.tokens[0]) == split.nextArrival && faulty.NullN() == faulty.Len()
	split.nextArrival = ack.Arrival(g.tokens[len(g.tokens)-1]) + 1
	sequenceOf := func(int) int64 { return 0 }
	if certain && g.sequences != nil {
		sequenceOf = g.sequences.Value
	} else {
		for table := range split.shares {
			split.shares[table].last = 0
		}
	}

	for _, row := range g.good {
		table, sequence := g.i.tableNumbered(tableNumber(payloads.Value(int(row)))), sequenceOf(int(row))
		if table == allTables { // it begins a session, so the rows before it may never have arrived
			for table := range split.shares {
				split.assign(table, row, sequence)
			}
			continue
		}
		if last := split.shares[table].last; last > 0 && sequence > last {
			split.foreign[int(row)-g.first] = sequence - last - 1
		}
		split.assign(table, row, sequence)
	}
}

// foreignColumn returns tableSplit.foreign of some rows as decimal text, which is null for 0.
func (g *group) foreignColumn(rows []int32) arrow.Array {
	counts := array.NewStringBuilder(g.i.config.Alloc)
	defer counts.Release()
	counts.Reserve(len(rows))
	counts.ReserveData(4 * len(rows))
	var digits [20]byte
	for _, row := range rows {
		if count := g.tables.foreign[int(row)-g.first]; count > 0 {
			counts.BinaryBuilder.Append(strconv.AppendInt(digits[:0], count, 10))
		} else {
			counts.AppendNull()
		}
	}
	return counts.NewArray()
}

// decodeTables is decode for an ingestor with model.Ingestor.Tables. Each change is decoded by the codec of its
// table, and takes only that table's route. So the changes keep their order within each table.
func (g *group) decodeTables(l *lanes.Lane) error {
	split, payloads := &g.tables, g.payloads()
	defer split.reset()
	g.split()

	// Nothing is routed before all is decoded, because rows are numbered in the order of the source.
	var rejects []codec.Reject
	for _, table := range split.active {
		share, plan := &split.shares[table], g.i.plan.Tables[table]
		if share.decoder == nil {
			share.decoder = codec.Configure(plan.NewDecoder(), plan.Decoding)
		}
		decoded, err := g.decodeAll(share.decoder, share.rows)
		if err != nil {
			return err
		}
		share.decoded = decoded
		g.findSnapshots(decoded)
		g.markNulled(decoded.Nulled)
		rejects = append(rejects, decoded.Rejects...)
	}
	slices.SortStableFunc(rejects, func(a, b codec.Reject) int { return cmp.Compare(a.Row, b.Row) })
	rejects = slices.CompactFunc(rejects, func(a, b codec.Reject) bool { return a.Row == b.Row })
	g.undecodable(l, rejects, g.rejectedPayloads(payloads, rejects), g.first, g.first+len(g.tokens))
	g.stampDecoded(rejects)

	for _, table := range split.active {
		g.routeTable(l, table)
	}
	return nil
}

// decodeAll decodes payloads of one row each, also if they are too large for one call of the decoder.
func (g *group) decodeAll(decoder codec.Decoder, rows []int32) (codec.Decoded, error) {
	alloc := g.i.config.Alloc
	head, err := decoder.Decode(alloc, g.payloads(), rows)
	if err != nil || head.Left == 0 {
		return head, err
	}
	defer head.Release()
	head.Rows, head.Rejects, head.Nulled = slices.Clone(head.Rows), slices.Clone(head.Rejects), slices.Clone(head.Nulled)
	rest, err := g.decodeAll(decoder, rows[len(rows)-head.Left:])
	if err != nil {
		return rest, err
	}
	defer rest.Release()
	return merge([]codec.Decoded{head, rest}, rows[len(rows)-1]+1, alloc)
}

// stampDecoded sets tableSplit.stamps for the rows of the group that are not among the sorted rejects.
func (g *group) stampDecoded(rejects []codec.Reject) {
	rows := g.good
	if len(rejects) > 0 {
		rows = slices.DeleteFunc(slices.Clone(rows), func(row int32) bool {
			_, rejected := slices.BinarySearchFunc(rejects, row, func(r codec.Reject, row int32) int { return int(r.Row - row) })
			return rejected
		})
	}
	g.decodedRows = len(rows)
	if t := &g.i.tracking; t.Reader != nil && len(rows) > 0 {
		g.tables.stamps = slices.Grow(g.tables.stamps[:0], len(g.tokens))[:len(g.tokens)]
		for n, stamp := range t.Stamp(g.tokensOf(&message{rows: rows})) {
			g.tables.stamps[int(rows[n])-g.first] = stamp
		}
	}
}

// routeTable sends the decoded share of a table along its route.
func (g *group) routeTable(l *lanes.Lane, table int) {
	d := g.tables.shares[table].decoded
	if d.Len() == 0 {
		return
	}
	last := len(d.Columns) - 1
	d.Columns[last].Release()
	d.Columns[last] = g.foreignColumn(d.Rows)
	record := array.NewRecordBatch(g.i.plan.Tables[table].Schema.Arrow(), d.Columns, int64(d.Len()))
	work := message{record: record, rows: d.Rows, metadata: g.pickMetadata(d.Rows)}
	defer work.release()
	if g.i.tracking.Reader != nil {
		g.tokensOf(&work) // for beginTiming
		work.stamps = make([]upstream.Stamp, d.Len())
		for n, row := range d.Rows {
			work.stamps[n] = g.tables.stamps[int(row)-g.first]
		}
	}
	g.dispatch(l, &work, g.i.routes[table:table+1])
}
