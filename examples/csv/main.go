// SPDX-License-Identifier: Apache-2.0

// Command csv is a complete connector that reads CSV files and writes lines.
// See docs/how-to/write-a-connector.md.
package main

import (
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

func main() { sdk.Serve(describe()) }

// describe returns the connector's descriptor and its source and sink constructors.
func describe() sdk.Connector {
	path := []descriptor.Option{{Name: "path", Type: descriptor.TypePath, Required: true, Help: "relative to the client's root"}}
	return sdk.Connector{
		Descriptor: descriptor.Descriptor{
			Kind:     "csv",
			Protocol: descriptor.Range{Min: descriptor.Protocol, Max: descriptor.Protocol},
			Client: []descriptor.Option{
				{Name: "root", Type: descriptor.TypePath, Required: true, Help: "directory at or below the node's file root"},
			},
			Source: &descriptor.Source{
				Options: append(path,
					descriptor.Option{Name: "separator", Type: descriptor.TypeString,
						Help: "cell separator, one character (default: detected from the header)"},
					descriptor.Option{Name: "null", Type: descriptor.TypeString, Help: "a cell with this text counts as empty"},
				),
				Metadata: []descriptor.Column{ // metadata.path, metadata.line and metadata.offset of an ingestor
					{Name: "path", Type: descriptor.ColumnString},
					{Name: "line", Type: descriptor.ColumnI64},
					{Name: "offset", Type: descriptor.ColumnI64},
				},
				Position: []string{"start", "offset", "line"},
				Finite:   true,
			},
			Sink: &descriptor.Sink{Options: path, Target: []string{"root", "path"}},
		},
		Source: func() sdk.Source { return &source{} },
		Sink:   func() sdk.Sink { return &sink{} },
	}
}

// Indexes of the metadata columns that change from row to row.
const (
	metaLine   = 1
	metaOffset = 2
)
