// SPDX-License-Identifier: Apache-2.0

// Command topic is a connector on this module, which test/connectors/reader runs on a node. It has
// metadata of every type, and the trait KeyedRecords unless its file is named "unkeyed".
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/nervix-go/nervix/plugins/go/descriptor"
	"github.com/nervix-go/nervix/plugins/go/sdk"
)

// The indexes of the metadata columns.
const (
	keyColumn = iota
	partitionColumn
	timestampColumn
	_
	offsetColumn
	headersColumn
)

func main() {
	kind, file := filepath.Base(os.Args[0]), descriptor.Option{Name: "file", Type: descriptor.TypeString}
	offset := descriptor.Column{Name: "offset", Type: descriptor.ColumnI64}
	sdk.Serve(sdk.Connector{
		Source: func() sdk.Source { return new(source) },
		Sink:   func() sdk.Sink { return new(sink) },
		Descriptor: descriptor.Descriptor{
			Kind: kind, Protocol: descriptor.Range{Min: 1, Max: 1},
			Source: &descriptor.Source{
				Options:  []descriptor.Option{file, {Name: descriptor.UpsertsOption, Type: descriptor.TypeBool}},
				Metadata: append(descriptor.KeyedRecordsMetadata(), offset, descriptor.Headers),
				Position: []string{"lines"}, Sequence: offset.Name,
			},
			Sink: &descriptor.Sink{
				Options: []descriptor.Option{file}, Headers: true,
				Values: []descriptor.Column{{Name: "key", Type: descriptor.ColumnString + descriptor.Optional}},
			},
			Traits: &descriptor.Traits{KeyedRecords: kind != "unkeyed"},
		},
	})
}

// source follows a file whose lines are a key, "=" and a value. The value of a tombstone is empty.
type source struct {
	options map[string]string
	lines   uint64
}

func (s *source) Open(_ context.Context, r sdk.SourceRequest) (sdk.SourceOpened, error) {
	s.options = r.Options
	if len(r.Position) == 8 {
		s.lines = binary.LittleEndian.Uint64(r.Position)
	}
	return sdk.SourceOpened{}, nil
}

func (s *source) Read(_ context.Context, b *sdk.Batch) error {
	text, err := os.ReadFile(s.options["file"])
	lines := bytes.Split(text, []byte("\n"))
	for ; int(s.lines) < len(lines)-1 && !b.Full(); s.lines++ {
		key, value, ok := bytes.Cut(lines[s.lines], []byte("="))
		position := binary.LittleEndian.AppendUint64(nil, s.lines+1)
		switch {
		case !ok:
			b.AppendError(position, "the line has no key")
		case len(value) > 0:
			b.Append(value, position)
		case s.options[descriptor.UpsertsOption] == "true":
			b.Append([]byte(descriptor.Tombstone), position)
		default:
			b.Progress(position)
		}
		b.SetBytes(keyColumn, key)
		b.SetInt64(partitionColumn, 7)
		b.SetInt64(timestampColumn, int64(s.lines)*1e9)
		b.SetInt64(offsetColumn, int64(s.lines))
		b.SetBytes(headersColumn, descriptor.AppendHeader(nil, "from", key))
	}
	return err
}

func (*source) Reject(context.Context, []byte, *sdk.Batch) error { return errors.ErrUnsupported }
func (*source) Close() error                                     { return nil }

// sink writes the last batch to its file as an Arrow stream, and then to the file with ".txt" as text.
type sink struct{ file string }

func (s *sink) Open(_ context.Context, r sdk.SinkRequest) error {
	s.file = r.Options["file"]
	return nil
}

func (s *sink) Publish(_ context.Context, p sdk.Payloads, a *sdk.Answers) error {
	stream, err := p.ArrowStream()
	if err != nil {
		return err
	}
	var text []byte
	for i := range p.Len() {
		for name, value := range descriptor.EachHeader(p.Headers(i)) {
			text = fmt.Appendf(text, "%s: %s\n", name, value)
		}
		text = fmt.Appendf(text, "%s\n", p.Payload(i))
	}
	a.AllDelivered(p)
	return errors.Join(os.WriteFile(s.file, stream, 0o666), os.WriteFile(s.file+".txt", text, 0o666))
}

func (*sink) Close() error { return nil }
