// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"fmt"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// layouts numbers the layouts of a channel and records which rows of the batch have which.
//
// The table is bounded by discarding it between two batches. A batch is full once the table has
// reached half the host's limits, which leaves room for the row being added.
type layouts struct {
	numbers map[string]uint32
	bytes   int
	unsent  [][]byte
	forget  bool // the host has yet to discard its table

	current []byte
	runs    []layoutRun
}

// layoutRun is the layout of the rows from first on.
type layoutRun struct {
	first  int
	number uint32 // 0 for the codec's own, and for one that is too long
	size   int
}

// UseLayout sets the layout of the rows added from now on, in this batch and later ones. A layout
// is what the codec needs to decode a row: a CSV header line or an Avro writer schema. Nil selects
// the codec's own. A layout is sent to the host once, and must not be modified afterwards. Rows
// whose layout exceeds 1 MiB fail.
//
// In Source.Reject, the call affects only the redelivered row, which otherwise keeps its layout.
func (b *Batch) UseLayout(layout []byte) {
	if l := &b.layouts; len(l.runs) == 0 || !bytes.Equal(layout, l.current) {
		l.begin(b.Rows(), layout)
	}
}

// HasLayout reports whether the last call of UseLayout selected a layout other than the codec's own.
func (b *Batch) HasLayout() bool { return len(b.layouts.current) > 0 }

func (l *layouts) begin(row int, layout []byte) {
	l.current = layout
	if last := len(l.runs) - 1; last >= 0 && l.runs[last].first == row {
		l.runs = l.runs[:last]
	}
	l.runs = append(l.runs, layoutRun{row, l.number(layout), len(layout)})
}

func (l *layouts) number(layout []byte) uint32 {
	if len(layout) == 0 || len(layout) > wire.MaxLayoutBytes {
		return 0
	}
	n, known := l.numbers[string(layout)]
	if !known {
		if l.numbers == nil {
			l.numbers = make(map[string]uint32)
		}
		n = uint32(len(l.numbers) + 1)
		l.numbers[string(layout)], l.unsent, l.bytes = n, append(l.unsent, layout), l.bytes+len(layout)
	}
	return n
}

func (l *layouts) full() bool {
	return len(l.numbers) >= wire.MaxLayouts/2 || l.bytes >= wire.MaxLayoutTableBytes/2
}

// reset starts a batch with the current layout.
func (l *layouts) reset() {
	if l.full() {
		l.numbers, l.bytes, l.unsent, l.forget = nil, 0, nil, true
	}
	l.runs = l.runs[:0]
	if len(l.current) > 0 {
		l.begin(0, l.current)
	}
}

// describeRows adds to n the layouts and progress rows of a batch that has rows.
func (b *Batch) describeRows(n *pluginv1.Notice) {
	l := &b.layouts
	n.ForgetLayouts, n.Layouts, n.Progress = l.forget, l.unsent, b.progress
	l.forget, l.unsent = false, nil
	for i, run := range l.runs {
		end := b.Rows()
		if i+1 < len(l.runs) {
			end = l.runs[i+1].first
		}
		if run.first < end {
			n.LayoutRuns = append(n.LayoutRuns, uint32(run.first), run.number)
		}
		if run.size > wire.MaxLayoutBytes {
			b.failRows(run.first, end,
				fmt.Sprintf("its header or schema has %d bytes, the limit is %d", run.size, wire.MaxLayoutBytes))
		}
	}
}

func (b *Batch) failRows(from, to int, reason string) {
	b.bad, b.errors = true, append(b.errors, make([]string, b.Rows()-len(b.errors))...)
	for row := from; row < to; row++ {
		b.errors[row] = reason
	}
}
