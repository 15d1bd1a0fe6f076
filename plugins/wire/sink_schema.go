// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Allocator recycles short-lived buffers, such as those in which a sender joins columns.
// They are not cleared.
var Allocator memory.Allocator = recycling{&bodies}

type recycling struct{ *pool }

func (r recycling) Allocate(n int) []byte { return r.take(n) }

func (r recycling) Reallocate(n int, b []byte) []byte {
	if n <= cap(b) {
		return b[:n]
	}
	grown := r.take(n)
	copy(grown, b)
	r.Free(b)
	return grown
}

// CheckSinkSchema validates the schema of the batches to a sink: the columns of SinkSchema, then any
// VALUES columns, then optionally the packed headers.
func CheckSinkSchema(s *arrow.Schema) error {
	fields := s.Fields()
	if err := arrowipc.Same(SinkSchema, arrow.NewSchema(fields[:min(len(fields), SinkSchema.NumFields())], nil)); err != nil {
		return err
	}
	if last := fields[len(fields)-1]; last.Name == descriptor.Headers.Name && last.Type.ID() != arrow.BINARY {
		return violation("a headers column of type %s", last.Type)
	}
	return nil
}
