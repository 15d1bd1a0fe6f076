// SPDX-License-Identifier: Apache-2.0

package arrowipc

// Limits bound what a reader accepts.
type Limits struct {
	// MaxRows bounds the rows of a batch. A nested column may have that many values, or one for each
	// bit of the message if that is more. Zero means DefaultMaxRows.
	MaxRows int
}

// DefaultMaxRows is 16 Mi: far above every batch of ours, and an int32 offset column of that length still fits a message.
const DefaultMaxRows = 16 << 20

// maxDepth bounds nesting of a schema read from outside; NSPL types have 8 levels, and a MAP takes two.
const maxDepth = 16

func (l Limits) rows() int {
	if l.MaxRows <= 0 {
		return DefaultMaxRows
	}
	return l.MaxRows
}
