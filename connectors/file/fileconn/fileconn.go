// SPDX-License-Identifier: Apache-2.0

// Package fileconn is the source and the sink of the FILE connector. It is apart from the command so that the conformance
// suite and graph tests run it without a process.
//
// The source delivers one payload per line, from one file (single) or from all matching files
// (pattern); both use a reader. The sink writes one line per payload and syncs the data once per
// publish. Source and sink stay below their root, which must be below the node's file root.
// docs/reference/connectors/file.md describes what users can rely on.
package fileconn

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// Kind is the connector kind.
const Kind = "file"

// Connector describes and makes the FILE connector.
func Connector() sdk.Connector { return connectorAt(osclock.Mono, spareFiles()) }

// connectorAt takes the clock that tells when a renamed file has been quiet for long, and how many files all patterns together may keep open.
func connectorAt(now func() vtime.Mono, openFiles int64) sdk.Connector {
	common := &shared{now: now}
	common.spare.Store(openFiles)
	return sdk.Connector{
		Descriptor: descriptor.File(),
		Describe:   describeFiles,
		Source:     func() sdk.Source { return &source{shared: common} },
		Sink:       func() sdk.Sink { return &anySink{&sink{}} },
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
		return "", sdk.Definitive(fmt.Errorf("path %q must be relative to the file root; see nervixd --file-root", p))
	}
	for _, part := range strings.Split(filepath.ToSlash(p), "/") {
		if part == ".." {
			return "", sdk.Definitive(fmt.Errorf("path %q leaves its root", p))
		}
	}
	return filepath.Clean(p), nil
}
