// SPDX-License-Identifier: Apache-2.0

package held

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/batch"
)

// spareOverhead is what a spare input weighs beside its rows.
const spareOverhead = 1 << 10

// Detached says that no source would send some input again.
func (list Inputs) Detached() bool {
	return slices.ContainsFunc(list, func(in *Input) bool { return !in.Lin.Tracked() })
}

// Spares gives a spare, with a reference of its own to the columns, of every input but one. Of those that are spares already it takes the
// newest, up to room bytes.
func (list Inputs) Spares(but *Input, room int64) (spares Inputs) {
	for _, in := range slices.Backward(list) {
		if in.Spare {
			room -= batch.Piece{Record: in.Record}.Bytes() + spareOverhead
		}
		if room < 0 {
			break
		}
		if in != but {
			in.Record.Retain()
			spares = append(spares, &Input{First: in.First, Rows: in.Rows, Record: in.Record, Low: in.Low, High: in.High, Spare: true})
		}
	}
	slices.Reverse(spares)
	return spares
}

// Undecided says that some input waits for its outcome. Spares are older than all others.
func (list Inputs) Undecided() bool { return len(list) > 0 && !list[len(list)-1].Spare }
