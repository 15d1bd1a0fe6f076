// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// MaxCursorBytes is the maximum size of a cursor.
const MaxCursorBytes = 64 << 10

// Reader is the simple way to write a source. It reads one ordered input, and names its place in that
// input with a cursor. The SDK does the batching and the flow control, and redelivers rows from memory.
// See [Connector.WithReader], and [Connector.WithCapture] for one that feeds several tables.
type Reader interface {
	// Open connects to the external system. ctx bounds only this call. The positions in r belong to the SDK.
	Open(ctx context.Context, r SourceRequest) error
	// Read writes the input after cursor to out, and calls [Output.Checkpoint] after its last row. cursor
	// is that of the last checkpoint, and is empty at the beginning of the input.
	//
	// Read may write any number of rows, and may wait for more. It is called again if it returns nil. A
	// call that writes no row tells the host that the source has caught up, and such calls back off
	// to one in 32 ms. Read returns io.EOF at the end of a finite input. After another error, the host
	// opens a new Reader at the last durable checkpoint.
	//
	// If Read neither returns nor calls Checkpoint for a minute, queries warn that the source may be out of
	// date. Nothing interrupts it, so give each call of a driver a timeout. To wait longer, repeat the last
	// checkpoint.
	//
	// ctx ends only when the source is closed. Read must then return promptly.
	Read(ctx context.Context, cursor []byte, out *Output) error
	// Close releases the reader's resources. It is called once, even if Open failed, and never during Read.
	Close() error
}

// Replay declares what a [Reader] writes when it reads again from an earlier cursor, as after a crash.
type Replay int

const (
	// ReplayVaries means that it may write other rows, or another order. The rows after the last durable
	// checkpoint are then delivered again, so CREATE VIEW warns unless their table has a key.
	ReplayVaries Replay = iota
	// ReplayDeterministic means that it repeats the same rows, deletes and snapshot bounds in the same
	// order, as from a log. Checkpoints may differ. The SDK numbers the rows, so that each counts once.
	// If the declaration is wrong, rows are lost.
	ReplayDeterministic
)

// offsetColumn names the only metadata column of a Reader. It numbers the rows from 0.
const offsetColumn = "offset"

// WithReader returns a copy of c whose sources are readers from newReader. It replaces Metadata, Position
// and Sequence in the descriptor's Source, which may be nil. That must not be Polled or Parallel.
func (c Connector) WithReader(replay Replay, newReader func() Reader) Connector {
	var terms descriptor.Source
	if c.Descriptor.Source != nil {
		terms = *c.Descriptor.Source
	}
	terms.Metadata = []descriptor.Column{{Name: offsetColumn, Type: descriptor.ColumnI64}}
	terms.Position, terms.Sequence = []string{"rows"}, ""
	if replay == ReplayDeterministic {
		terms.Sequence = offsetColumn
	}
	c.Descriptor.Source, c.Descriptor.Traits = &terms, copyOrNew(c.Descriptor.Traits)
	c.Descriptor.Traits.KeyDeletes = true
	c.Source = func() Source { return &readerSource{reader: newReader(), replay: replay} }
	return c
}

// copyOrNew returns a copy of *p, or a zero value if p is nil.
func copyOrNew[T any](p *T) *T {
	if p == nil {
		return new(T)
	}
	return new(*p)
}
