// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/operator/upstream"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// tableShare is the part of a group that belongs to one of the tables that share the ingestor.
type tableShare struct {
	decoder codec.Decoder // nil until the table has a change
	rows    []int32       // of the source batch
	decoded codec.Decoded
}

// tableSplit is the working memory of decodeTables.
type tableSplit struct {
	shares []tableShare // by route
	// active lists the shares that have rows.
	active []int
	// stamps is by row of the group.
	stamps []upstream.Stamp
}

// tableNumber returns bundled.ChangeTable of a change, or 0. Sources write it first.
func tableNumber(change []byte) (number int) {
	const member = `"` + bundled.ChangeTable + `":`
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
func (s *tableSplit) assign(table int, row int32) {
	share := &s.shares[table]
	if len(share.rows) == 0 {
		s.active = append(s.active, table)
	}
	share.rows = append(share.rows, row)
}

func (s *tableSplit) reset() {
	for _, table := range s.active {
		share := &s.shares[table]
		share.decoded.Release()
		share.rows, share.decoded = share.rows[:0], codec.Decoded{}
	}
	s.active = s.active[:0]
}

// decodeTables is decode for an ingestor with model.Ingestor.Tables. Each change is decoded by the codec of its
// table, and takes only that table's route. So the changes keep their order within each table.
func (g *group) decodeTables(l *lanes.Lane) error {
	split, payloads := &g.tables, g.payloads()
	defer split.reset()
	for _, row := range g.good {
		if table := g.i.tableNumbered(tableNumber(payloads.Value(int(row)))); table != allTables {
			split.assign(table, row)
			continue
		}
		for table := range split.shares {
			split.assign(table, row)
		}
	}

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
