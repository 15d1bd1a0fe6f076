// SPDX-License-Identifier: Apache-2.0

package pipeconn

import (
	"bytes"
	"context"
	"os"
	"time"

	"github.com/nervix-go/nervix/connectors/pipe"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// attemptTimeout is how long one attempt waits for the reader. The host then offers the
// unacknowledged rows again. A short attempt shows progress and does not delay a stop.
const attemptTimeout = time.Second

// sink writes lines to a command if the client names one, and to standard output otherwise.
type sink struct {
	*shared
	command *commandWriter
	stdout  *streamWriter
}

// Open implements sdk.Sink.
func (s *sink) Open(_ context.Context, r sdk.SinkRequest) error {
	if r.Client[pipe.Command] == "" {
		s.stdout = &streamWriter{file: s.Out, lease: r.Environment.Lease}
		return nil
	}
	s.command = &commandWriter{command: r.Client[pipe.Command], env: r.Environment}
	return s.command.start()
}

// Publish implements sdk.Sink.
func (s *sink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) (err error) {
	text, ok := p.Lines()
	for i := 0; !ok && i < p.Len(); i++ {
		text = append(append(text, p.Payload(i)...), '\n')
	}
	ctx, cancel := osclock.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	var n int
	if s.command != nil {
		n, err = s.command.write(ctx, text)
	} else {
		n, err = s.stdout.write(ctx, text)
	}
	rows, size := p.Len(), len(text)
	for ; size > n; rows-- {
		size -= len(p.Payload(rows-1)) + 1
	}
	if rows > 0 {
		a.Delivered(p.ID(0), p.ID(rows-1))
	}
	if s.command != nil {
		s.command.acknowledge(text, size)
	}
	return err
}

// Drain implements sdk.Drainer.
func (s *sink) Drain(ctx context.Context) error {
	if s.command == nil {
		return nil
	}
	// Only `nervixd run` has streams. Its exit code covers the whole run, whereas STOP on a server
	// should not fail because of a crash that was logged days ago.
	if err := s.command.drain(ctx); err != nil || s.Out == nil {
		return err
	}
	return s.command.crash
}

// Close implements sdk.Sink.
func (s *sink) Close() error {
	if s.command != nil {
		s.command.kill()
	}
	return nil
}

// streamWriter writes to a file whose writes cannot be interrupted. A write outlives its attempt
// while the reader pauses, and ends at the latest with the process.
type streamWriter struct {
	file  *os.File
	lease *sdk.Lease
	text  []byte     // of the write in progress
	done  chan error // nil when there is none
}

// write returns how many bytes of text are written; 0 if ctx ends first.
func (w *streamWriter) write(ctx context.Context, text []byte) (int, error) {
	if w.done == nil {
		if err := w.lease.Check(); err != nil {
			return 0, err
		}
		w.text, w.done = append(w.text[:0], text...), make(chan error, 1)
		go func(text []byte, done chan<- error) {
			_, err := w.file.Write(text)
			done <- err
		}(w.text, w.done)
	}
	select {
	case err := <-w.done:
		if w.done = nil; err != nil || !bytes.HasPrefix(text, w.text) {
			return 0, err
		}
		return len(w.text), nil
	case <-ctx.Done():
		return 0, nil
	}
}
