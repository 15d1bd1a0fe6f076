// SPDX-License-Identifier: Apache-2.0

// Command counter generates rows as fast as it can. If its file is named "reader", it does so through
// sdk.Reader, and otherwise through sdk.Source. Both number their rows.
package main

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

func main() {
	c := sdk.Connector{Source: func() sdk.Source { return new(source) }, Descriptor: descriptor.Descriptor{
		Kind: filepath.Base(os.Args[0]), Protocol: descriptor.Range{Min: 1, Max: 1},
		Source: &descriptor.Source{
			Options:  []descriptor.Option{{Name: "rows", Type: descriptor.TypeUint}, {Name: "page", Type: descriptor.TypeUint}},
			Metadata: []descriptor.Column{{Name: "offset", Type: descriptor.ColumnI64}},
			Position: []string{"rows"}, Sequence: "offset", Finite: true,
		},
	}}
	if c.Descriptor.Kind == "reader" {
		c = c.WithReader(sdk.ReplayDeterministic, func() sdk.Reader { return new(reader) })
	}
	sdk.Serve(c)
}

type counter struct {
	done, rows uint64
	text       []byte
	place      [8]byte
}

func (c *counter) open(r sdk.SourceRequest) {
	c.rows, _ = strconv.ParseUint(r.Options["rows"], 10, 64)
}

func (c *counter) seek(place []byte) {
	copy(c.place[:], place)
	c.done = binary.LittleEndian.Uint64(c.place[:])
}

// next returns a row, and moves place after it.
func (c *counter) next() []byte {
	c.done++
	binary.LittleEndian.PutUint64(c.place[:], c.done)
	c.text = strconv.AppendUint(append(c.text[:0], `{"id":`...), c.done, 10)
	c.text = append(c.text, `,"customer":"a shop in Oslo","amount":9.5}`...)
	return c.text
}

func (*counter) Close() error { return nil }

type source struct{ counter }

func (s *source) Open(_ context.Context, r sdk.SourceRequest) (sdk.SourceOpened, error) {
	s.open(r)
	s.seek(r.Position)
	return sdk.SourceOpened{}, nil
}

func (s *source) Read(_ context.Context, b *sdk.Batch) error {
	for !b.Full() {
		if s.done == s.rows {
			return io.EOF
		}
		b.Append(s.next(), s.place[:])
		b.SetInt64(0, int64(s.done-1))
	}
	return nil
}

func (*source) Reject(context.Context, []byte, *sdk.Batch) error { return errors.ErrUnsupported }

// reader writes a checkpoint after each page of rows.
type reader struct {
	counter
	page uint64
}

func (r *reader) Open(_ context.Context, request sdk.SourceRequest) (err error) {
	r.open(request)
	r.page, err = strconv.ParseUint(request.Options["page"], 10, 64)
	return err
}

func (r *reader) Read(_ context.Context, cursor []byte, out *sdk.Output) error {
	for r.seek(cursor); r.done < r.rows; {
		for range min(r.page, r.rows-r.done) {
			out.Insert(r.next())
		}
		if err := out.Checkpoint(r.place[:]); err != nil {
			return err
		}
	}
	return io.EOF
}
