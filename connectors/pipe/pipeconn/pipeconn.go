// SPDX-License-Identifier: Apache-2.0

// Package pipeconn is the source and the sink of the connector that package pipe describes. A pipe cannot be read twice, so the source keeps
// each line until it is acknowledged.
package pipeconn

import (
	"bytes"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/connectors/pipe"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// Streams are standard input and output of the host.
type Streams struct {
	In io.Reader
	// Out takes one whole Write at a time, which keeps the lines of several sinks apart.
	Out *os.File
	// Torn says that an earlier process had them, and took what it had read along.
	Torn bool
}

// shared outlives sources and sinks.
type shared struct {
	Streams

	mu    sync.Mutex
	input *backlog // of In, whose reader ends with it or with the process
	taken bool     // a source has input
	// left is what the last programs wrote and nobody has settled, for the source that comes back with its identity.
	left []*backlog
	// evicted has the identities of the backlogs that left had no room for, oldest first.
	evicted []string

	outMu     sync.Mutex
	outHeader []byte // the header that the last rows on Out were written under
}

// writeOut writes rows to standard output, preceded by their header unless the last rows had it too.
func (s *shared) writeOut(header, rows []byte) error {
	s.outMu.Lock()
	defer s.outMu.Unlock()
	if len(header) > 0 && !bytes.Equal(header, s.outHeader) {
		if _, err := s.Out.Write(header); err != nil {
			return err
		}
		s.outHeader = header
	}
	_, err := s.Out.Write(rows)
	return err
}

// These bound shared.left and shared.evicted, because a source that was dropped never comes back.
const (
	maxLeft    = 16
	maxEvicted = 16_384
)

// leave keeps the backlog of a closed source for its successor. The caller holds mu.
func (s *shared) leave(b *backlog) {
	if len(s.left) == maxLeft {
		s.evicted = append(s.evicted[len(s.evicted)/maxEvicted:], s.left[0].identity)
		s.left = slices.Delete(s.left, 0, 1)
	}
	s.left = append(s.left, b)
}

// Connector describes and makes the connector. The host decides who may use the streams or run a command.
func Connector(streams Streams) sdk.Connector {
	s := &shared{Streams: streams}
	return sdk.Connector{
		Descriptor: pipe.Descriptor(),
		Source:     func() sdk.Source { return &source{shared: s} },
		Sink:       func() sdk.Sink { return &sink{shared: s} },
	}
}
