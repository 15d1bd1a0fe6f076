// SPDX-License-Identifier: Apache-2.0

// Package fileconn is the source and the sink of the FILE connector (nspl 14.6). It is apart from the command so that the conformance
// suite and graph tests run it without a process.
//
// Source: one payload a line, of one file (single) or of all that match (pattern); both deliver through a reader. Sink: one line a payload, one
// data sync a publish. Both stay below their root, which stays below the node's file root. docs/file-connector.md says what users can rely on.
package fileconn

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// Kind is the connector kind.
const Kind = "file"

// defaultMaxLine is the default of max_line_bytes.
const defaultMaxLine = 16 << 20

// Connector describes and makes the FILE connector.
func Connector() sdk.Connector { return connectorAt(osclock.Mono, spareFiles()) }

// connectorAt takes the clock that tells when a renamed file has been quiet for long, and how many files all patterns together may keep open.
func connectorAt(now func() vtime.Mono, openFiles int64) sdk.Connector {
	path := descriptor.Option{Name: "path", Type: descriptor.TypePath, Required: true, Help: "relative to the client's root"}
	common := &shared{now: now}
	common.spare.Store(openFiles)
	return sdk.Connector{
		Descriptor: descriptor.Descriptor{
			Kind:     Kind,
			Protocol: descriptor.Range{Min: 1, Max: 1},
			Client: []descriptor.Option{
				{Name: "root", Type: descriptor.TypePath, Required: true, Help: "directory at or below the node's file root: absolute, or counted from there"},
				{Name: "max_line_bytes", Type: descriptor.TypeUint, Default: strconv.Itoa(defaultMaxLine), Help: "a longer line is a decode failure"},
			},
			Source: &descriptor.Source{
				Options: []descriptor.Option{
					path,
					{Name: "whole", Type: descriptor.TypeBool, Default: "false", Help: "a file is one payload, of at most max_line_bytes"},
					{Name: "follow", Type: descriptor.TypeBool, Default: "false", Help: "wait for the file to grow, and go on with its successor when it was renamed"},
				},
				Metadata: []descriptor.Column{
					{Name: "path", Type: descriptor.ColumnString},
					{Name: "line", Type: descriptor.ColumnI64},
					{Name: "offset", Type: descriptor.ColumnI64},
				},
				Position: []string{"start", "offset", "line"},
				Finite:   true,
			},
			Sink: &descriptor.Sink{Options: []descriptor.Option{path}, Lines: true},
		},
		Source: func() sdk.Source { return &source{shared: common} },
		Sink:   func() sdk.Sink { return &sink{} },
	}
}

// Indexes of the metadata columns.
const (
	metaPath = iota
	metaLine
	metaOffset
)

// openRoot opens the client's root and confines everything to it. The error is definitive.
func openRoot(client map[string]string, env sdk.Environment) (*fileroot.Root, error) {
	root, err := fileroot.Open(client["root"], env.FileRoot, env.Private)
	if err != nil {
		return nil, sdk.Definitive(err)
	}
	return root, nil
}

func logOf(env sdk.Environment) *slog.Logger {
	if env.Log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return env.Log
}

// cleanPath refuses what can never stay below a root; links are fileroot's part.
func cleanPath(p string) (string, error) {
	if p == "" || filepath.IsAbs(p) {
		return "", sdk.Definitive(fmt.Errorf("path %q is not relative to root", p))
	}
	for _, part := range strings.Split(filepath.ToSlash(p), "/") {
		if part == ".." {
			return "", sdk.Definitive(fmt.Errorf("path %q leaves its root", p))
		}
	}
	return filepath.Clean(p), nil
}
