// SPDX-License-Identifier: Apache-2.0

// Command journal is a connector that follows a file of changes. Its kind is the name of its file, and
// only the kind "log" declares its replay deterministic and takes nested values. The kind "tables"
// captures several tables, and "columns" has the trait Parquet.
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"os"
	"path/filepath"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

func main() {
	kind, replay := filepath.Base(os.Args[0]), sdk.ReplayVaries
	if kind == "log" {
		replay = sdk.ReplayDeterministic
	}
	options := []descriptor.Option{{Name: "file", Type: descriptor.TypeString}}
	c := sdk.Connector{Sink: func() sdk.Sink { return &sink{} }, Descriptor: descriptor.Descriptor{
		Kind: kind, Protocol: descriptor.Range{Min: 1, Max: 1},
		Source: &descriptor.Source{Options: options},
		Sink:   &descriptor.Sink{Options: options, AnyValues: true},
		Traits: &descriptor.Traits{NestedValues: kind == "log"},
	}}
	if kind == "columns" {
		sdk.Serve(withColumns(c))
	}
	if kind == "tables" {
		c.Describe = describeTables
		sdk.Serve(c.WithCapture(func() sdk.Reader { return &tableJournal{} }))
		return
	}
	sdk.Serve(c.WithReader(replay, func() sdk.Reader { return &journal{} }))
}

// journal reads lines: "begin", "end", "-" and a key, or a row. Its cursor has the greatest size.
type journal struct{ file string }

func (j *journal) Open(_ context.Context, r sdk.SourceRequest) error {
	j.file = r.Options["file"]
	return nil
}

func (*journal) Close() error { return nil }

func (j *journal) Read(_ context.Context, cursor []byte, out *sdk.Output) error {
	text, err := os.ReadFile(j.file)
	if err != nil {
		return err
	}
	next := make([]byte, sdk.MaxCursorBytes)
	copy(next, cursor)
	offset := next[len(next)-8:]
	end := bytes.LastIndexByte(text, '\n') + 1
	for line := range bytes.Lines(text[binary.LittleEndian.Uint64(offset):end]) {
		line = line[:len(line)-1]
		switch {
		case string(line) == "begin":
			out.BeginSnapshot()
		case string(line) == "end":
			out.EndSnapshot()
		case bytes.HasPrefix(line, []byte("-")):
			out.Delete(line[1:])
		default:
			out.Upsert(line)
		}
	}
	binary.LittleEndian.PutUint64(offset, uint64(end))
	return out.Checkpoint(next)
}
