// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"os"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

func withColumns(c sdk.Connector) sdk.Connector {
	terms := c.Descriptor.Source
	terms.Metadata = []descriptor.Column{{Name: "offset", Type: descriptor.ColumnI64}}
	terms.Position, terms.Sequence = []string{"lines", "rows"}, "offset"
	c.Descriptor.Traits.Parquet = true
	c.Source = func() sdk.Source { return new(columnSource) }
	return c
}

// columnSource sends each line of its file, a JSON array of rows, as a record batch.
type columnSource struct {
	file        string
	schema      *arrow.Schema
	lines, rows uint64
}

func (s *columnSource) Open(_ context.Context, r sdk.SourceRequest) (_ sdk.SourceOpened, err error) {
	s.file = r.Options["file"]
	if len(r.Position) == 16 {
		s.lines, s.rows = binary.LittleEndian.Uint64(r.Position), binary.LittleEndian.Uint64(r.Position[8:])
	}
	layout := r.Format.Layout
	s.schema, err = arrowipc.ParseSchema(layout[:8+binary.LittleEndian.Uint32(layout[4:])])
	return sdk.SourceOpened{}, err
}

func (s *columnSource) Read(_ context.Context, b *sdk.Batch) error {
	text, err := os.ReadFile(s.file)
	for lines := bytes.Split(text, []byte("\n")); int(s.lines) < len(lines)-1 && !b.Full(); {
		batch, _, err := array.RecordFromJSON(memory.DefaultAllocator, s.schema, bytes.NewReader(lines[s.lines]))
		if err != nil {
			return err
		}
		message, _, err := new(arrowipc.Encoder).Encode(batch)
		if err != nil {
			return err
		}
		first := s.rows
		s.lines, s.rows = s.lines+1, s.rows+uint64(batch.NumRows())
		b.Append(bytes.Join(message, nil), arrowipc.AsBytes([]uint64{s.lines, s.rows}))
		b.SetInt64(0, int64(first))
	}
	return err
}

func (*columnSource) Reject(context.Context, []byte, *sdk.Batch) error { return errors.ErrUnsupported }
func (*columnSource) Close() error                                     { return nil }
