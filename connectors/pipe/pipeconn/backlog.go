// SPDX-License-Identifier: Apache-2.0

package pipeconn

import (
	"crypto/rand"
	"io"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// backlog holds the records that were read and are not acknowledged.
type backlog struct {
	sdk.Backlog[record]
	identity string
	// more is closed at the end of the input; failure may be read then.
	more    chan *scanned
	failure error
}

// scanned is the result of one read.
type scanned struct {
	records []textstream.Record
	// layout is the CSV header or Avro schema of the stream. Each run of a command has its own.
	layout []byte
}

// record is one of the records of a read.
type record struct {
	*textstream.Record
	read *scanned
}

func newBacklog() *backlog { return &backlog{identity: rand.Text()} }

func (b *backlog) add(read *scanned) {
	for i := range read.records {
		b.Add(record{&read.records[i], read})
	}
}

// feed starts a goroutine that sends the records of r to b.more until r ends. If the last record
// is unfinished, keep reports whether to send it, and may modify it.
func (b *backlog) feed(r io.Reader, split framing.Splitter, keep func(last *textstream.Record) bool) {
	b.more, b.failure = make(chan *scanned, 4), nil
	go func() {
		defer close(b.more)
		for s := textstream.NewScanner(r, split); b.failure == nil; {
			var records []textstream.Record
			records, b.failure = s.Scan()
			if n := len(records); n > 0 && records[n-1].Unfinished && !keep(&records[n-1]) {
				records = records[:n-1]
			}
			if len(records) > 0 {
				b.more <- &scanned{records, s.Layout()}
			}
		}
	}()
}
