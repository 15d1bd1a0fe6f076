// SPDX-License-Identifier: Apache-2.0

package pipeconn

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"io"
	"slices"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// backlog has the lines that were read and are not settled.
type backlog struct {
	identity string
	settled  uint64 // the number of the line before the first, from 1
	lines    []textstream.Record
	storage  []textstream.Record // the array behind lines
	// layouts has an entry for each run of a command that contributed to lines, oldest first.
	layouts []layoutFrom
	// more is closed at the end of the input; failure may be read then.
	more    chan scanned
	failure error
}

// scanned is the result of one read.
type scanned struct {
	records []textstream.Record
	layout  []byte
}

// layoutFrom is the layout of the lines from a number on.
type layoutFrom struct {
	first  uint64
	layout []byte
}

// layout returns the CSV header or Avro schema of a kept line, or nil.
func (b *backlog) layout(n uint64) []byte {
	for _, l := range slices.Backward(b.layouts) {
		if l.first <= n {
			return l.layout
		}
	}
	return nil
}

func newBacklog() *backlog { return &backlog{identity: rand.Text()} }

func (b *backlog) last() uint64 { return b.settled + uint64(len(b.lines)) }

// add appends records. It reuses the space of acknowledged ones, which append alone would not.
func (b *backlog) add(read scanned) {
	if !bytes.Equal(read.layout, b.layout(b.last())) {
		for len(b.layouts) > 1 && b.layouts[1].first <= b.settled {
			b.layouts = b.layouts[1:]
		}
		b.layouts = append(b.layouts, layoutFrom{b.last() + 1, read.layout})
	}
	records := read.records
	if need := len(b.lines) + len(records); need > cap(b.lines) {
		if 2*need > len(b.storage) {
			b.storage = make([]textstream.Record, 3*need)
		}
		old := b.lines // lies in the second half of a reused array, so the copy does not overlap
		b.lines = append(b.storage[:0], old...)
		clear(old)
	}
	b.lines = append(b.lines, records...)
}

// number reads a position; false if it is none of the kept lines.
func (b *backlog) number(position []byte) (uint64, bool) {
	if len(position) != 8 {
		return 0, false
	}
	n := binary.LittleEndian.Uint64(position)
	return n, b.settled < n && n <= b.last()
}

// settle forgets the lines up to a position.
func (b *backlog) settle(position []byte) {
	if n, kept := b.number(position); kept {
		clear(b.lines[:n-b.settled])
		b.lines, b.settled = b.lines[n-b.settled:], n
	}
}

// feed starts a goroutine that sends the records of r to b.more until r ends. complete reports, at
// that point, whether an unfinished last record counts or was cut off by stopping the command.
func (b *backlog) feed(r io.Reader, split framing.Splitter, complete func() bool) {
	b.more, b.failure = make(chan scanned, 4), nil
	go func() {
		defer close(b.more)
		for s := textstream.NewScanner(r, split); b.failure == nil; {
			var records []textstream.Record
			records, b.failure = s.Scan()
			if n := len(records); n > 0 && records[n-1].Unfinished && !complete() {
				records = records[:n-1]
			}
			if len(records) > 0 {
				b.more <- scanned{records, s.Layout()}
			}
		}
	}()
}
