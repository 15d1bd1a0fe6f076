// SPDX-License-Identifier: Apache-2.0

// Package held keeps the input batches that a guest holds tokens of, and makes the columns, lineage and watermarks of the output rows that name
// them. Everything in it belongs to the lane of its branch.
package held

import (
	"slices"
	"sort"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
)

// Input is an input batch whose rows have tokens. Its columns stay as long as a token lives (W-110), its hold on the delivery of a row until the
// checkpoint that covers the decision over that row was committed.
type Input struct {
	First     uint64 // token of row 0; it names the batch in the ledger
	Rows      int
	Record    arrow.RecordBatch // nil when no token lives
	Lin       lineage.Lineage
	narrow    bool // lin holds back no delivery but those of open rows
	Low, High []int64
	// settled are the rows whose success is covered by a checkpoint while others still wait; nil for none. Decided are those of the running
	// callback, which will be.
	settled []bool
	Decided []uint32
	Refused int // rows that the running callback acknowledged negatively
	Dropped int // rows that ON GLOBAL ERROR IGNORE accepts once a checkpoint covers the failed callback
	// Spare says that the rows have had their outcome already; only their tokens and columns are left.
	Spare bool
}

// InputOf takes over a batch whose row 0 has the token first.
func InputOf(b *batch.Batch, first uint64) Input {
	return Input{First: first, Rows: b.Rows(), Record: b.Record, Lin: b.Lineage, Low: b.Low, High: b.High}
}

// Drop gives the columns back.
func (in *Input) Drop() {
	if in.Record != nil {
		in.Record.Release()
		in.Record = nil
	}
}

// Cover notes that the checkpoint of the running callback covers what it decided: those rows succeed without the ones that the guest keeps.
func (in *Input) Cover() {
	in.Refused = 0
	if len(in.Decided) == 0 {
		return
	}
	if in.settled == nil {
		in.settled = make([]bool, in.Rows)
	}
	for _, row := range in.Decided {
		in.settled[row] = true
	}
	in.Decided = nil
	in.Lin, in.narrow = in.Lin.Keep(in.uncovered(), in.Rows), true
}

// Stay lets go of the rows that were ingested together with these and went another way: the guest keeps the batch beyond its callback.
func (in *Input) Stay() {
	if !in.narrow {
		in.Lin, _ = in.Lin.Narrow()
		in.narrow = true
	}
}

// uncovered lists the rows that are not settled; some are.
func (in *Input) uncovered() (rows []uint32) {
	for row, done := range in.settled {
		if !done {
			rows = append(rows, uint32(row))
		}
	}
	return rows
}

// Open counts the rows that are neither failed nor covered by a checkpoint.
func (in *Input) Open() int {
	if in.Spare {
		return 0
	}
	n := in.Rows - in.Refused
	for _, done := range in.settled {
		if done {
			n--
		}
	}
	return n
}

// Ignore gives the columns back and notes what the policy drops.
func (in *Input) Ignore() {
	in.Dropped = in.Open()
	in.Drop()
}

// Succeed ends the input; every row that was not failed succeeded.
func (in *Input) Succeed() {
	in.Drop()
	in.Lin.Settle()
}

// Fail ends the input; every row that no checkpoint covers failed. It tells how many had not failed before.
func (in *Input) Fail(reason error) (failed int) {
	in.Drop()
	if in.settled == nil {
		in.Lin.Fail(reason)
	} else {
		in.Lin.FailRows(in.uncovered(), reason)
		in.Lin.Settle()
	}
	return in.Open()
}

// Inputs are those of one instance that have live tokens, in the order of tokens.
type Inputs []*Input

// schema is that of all; there is at least one.
func (list Inputs) schema() *arrow.Schema { return list[0].Record.Schema() }

// Find gives the input of a batch of the ledger, or nil.
func (list Inputs) Find(first uint64) *Input {
	if n := len(list); n > 0 && list[n-1].First == first { // nearly always the newest
		return list[n-1]
	}
	i := sort.Search(len(list), func(i int) bool { return list[i].First >= first })
	if i == len(list) || list[i].First != first {
		return nil
	}
	return list[i]
}

// Remove takes the input of a batch out of the list.
func (list Inputs) Remove(first uint64) (Inputs, *Input) {
	in := list.Find(first)
	if in == nil {
		return list, nil
	}
	return slices.DeleteFunc(list, func(x *Input) bool { return x == in }), in
}
