// SPDX-License-Identifier: Apache-2.0

package pipeconn

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nervix-go/nervix/connectors/pipe"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

const (
	// restartPause lies between two runs of a command that is followed.
	restartPause = time.Second
	// sourceGrace lies between TERM and KILL.
	sourceGrace = time.Second
)

type source struct {
	*shared
	kept    *backlog
	program *program // nil for standard input
	closing atomic.Bool
	killed  chan struct{} // closed when Close has ended the program
	follow  bool
	split   framing.Splitter
	env     sdk.Environment
	// lostLines means that the predecessor's backlog was evicted, until that is reported.
	lostLines bool
}

// Open goes on after the position if its lines are still kept.
func (s *source) Open(_ context.Context, r sdk.SourceRequest) (opened sdk.SourceOpened, err error) {
	longest, _ := strconv.Atoi(r.Client[descriptor.MaxLineBytes.Name]) // the host has checked it
	s.split = framing.Splitter{Kind: framing.Kind(r.Framing), Limit: min(longest, r.Environment.MaxPayload), TrustLines: true}
	s.env, s.follow = r.Environment, r.Options[descriptor.Follow] == "true"
	if command, runs := r.Client[pipe.Command]; runs {
		err = s.run(command, string(r.Identity))
	} else {
		err = s.takeInput()
	}
	if err != nil {
		return opened, err
	}
	if s.kept.identity == string(r.Identity) {
		s.kept.Acknowledge(r.Position)
	} else {
		opened.Restarted = len(r.Identity) > 0
	}
	s.kept.Append, opened.Identity = s.add, []byte(s.kept.identity)
	s.kept.Rewind()
	return opened, nil
}

func (s *source) run(command, identity string) (err error) {
	if s.program, err = start(command, s.env, false); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = newBacklog()
	if i := slices.IndexFunc(s.left, func(b *backlog) bool { return b.identity == identity }); i >= 0 {
		s.kept = s.left[i]
		s.left = slices.Delete(s.left, i, i+1)
	}
	s.lostLines = slices.Contains(s.evicted, identity)
	s.killed = make(chan struct{})
	s.kept.feed(s.program.pipe, s.split, s.keepUnfinished)
	return nil
}

// keepUnfinished reports whether a command's last record, which has no terminator, is delivered. It
// is not if Close cut it off. Where half a record looks like a whole one, the command's exit status
// decides whether it is truncated.
func (s *source) keepUnfinished(last *textstream.Record) bool {
	if s.closing.Load() {
		return false
	}
	if s.split.Kind.Unchecked() && !last.Blank {
		select {
		case <-s.program.exited:
		case <-s.killed:
		}
		last.Truncated = s.program.running() || s.program.failure != nil
	}
	return true
}

func (s *source) takeInput() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.follow:
		return sdk.Definitive(errors.New("'follow' starts a command again; standard input is read until it ends without it"))
	case s.taken:
		return sdk.Definitive(errors.New("another ingestor reads standard input already; give that one several routes"))
	case s.input == nil:
		s.input = newBacklog()
		s.input.feed(s.In, s.split, func(*textstream.Record) bool { return true })
	}
	s.kept, s.taken = s.input, true
	return nil
}

// Read waits for the first line only.
func (s *source) Read(ctx context.Context, b *sdk.Batch) error {
	if s.lostLines {
		s.lostLines = false
		b.Gap(fmt.Sprintf("the unacknowledged lines of the command's last run are lost, because only those of "+
			"%d stopped sources are kept", maxLeft), 0)
		return nil
	}
	for !b.Full() {
		if s.kept.Unread() > 0 {
			s.kept.Read(b)
			continue
		}
		if b.Rows() > 0 && len(s.kept.more) == 0 {
			break
		}
		select {
		case lines, open := <-s.kept.more:
			if !open {
				return s.ended(ctx, b)
			}
			s.kept.add(lines)
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// ended tells what went wrong, if anything, after the last line.
func (s *source) ended(ctx context.Context, b *sdk.Batch) error {
	name, failure := "standard input", s.kept.failure
	if s.program != nil && failure != io.EOF && !errors.Is(failure, io.ErrUnexpectedEOF) {
		name = "its output" // the command may be blocked on output that cannot be decoded; Close ends it
	} else if s.program != nil {
		select {
		case <-s.program.exited:
		case <-ctx.Done():
			return nil
		}
		name, failure = "its output", cmp.Or(s.program.failure, failure)
	} else if s.Torn {
		failure = errors.New("the connector restarted, and its buffered lines are lost")
	}
	if s.follow && osclock.Wait(ctx, restartPause) != nil {
		return nil
	}
	if failure != io.EOF {
		if b.Unread(name, failure.Error()); !s.follow {
			b.Incomplete()
		}
	}
	return io.EOF
}

func (s *source) add(b *sdk.Batch, l *record, position []byte) {
	if l.read.layout != nil {
		b.UseLayout(l.read.layout)
	}
	switch {
	case l.Truncated:
		b.AppendInvalid(l.Text, position, "the input ends inside a record")
	case l.TooLong:
		b.AppendError(position, fmt.Sprintf("the line is longer than max_line_bytes, %d", s.split.Limit))
	case !l.Blank:
		b.Append(l.Text, position)
		if l.Unfinished && !s.follow && s.split.Kind.IsJSON() && truncatedDocument(l.Text) {
			b.Unread("the last record", fmt.Sprintf("line %d: the input ends inside a JSON document", l.Line))
			b.Incomplete()
		}
	default:
		b.Skip(1)
		return
	}
	b.SetInt64(0, l.Line)
}

// truncatedDocument reports whether text is the start of an array or of a value of several lines.
// Unlike half a log line, it may stand for any number of rows.
func truncatedDocument(text []byte) bool {
	return (text[0] == '[' || bytes.ContainsRune(text, '\n')) &&
		json.NewDecoder(bytes.NewReader(text)).Decode(new(json.RawMessage)) == io.ErrUnexpectedEOF
}

// Reject implements sdk.Source.
func (s *source) Reject(_ context.Context, position []byte, b *sdk.Batch) error {
	return s.kept.Reject(position, b)
}

// Acknowledge implements sdk.Acknowledger.
func (s *source) Acknowledge(_ context.Context, position []byte) error {
	s.kept.Acknowledge(position)
	return nil
}

// Close ends the program, and keeps the whole lines that it has written.
func (s *source) Close() error {
	if p := s.program; p != nil {
		s.closing.Store(p.running())
		p.signal(syscall.SIGTERM)
		p.end(sourceGrace, s.env.Lease)
		close(s.killed)
		ctx, cancel := osclock.WithTimeout(context.Background(), sourceGrace) // who has left the group may hold the pipe open
		defer cancel()
		context.AfterFunc(ctx, func() { _ = p.pipe.Close() })
		for lines := range s.kept.more {
			s.kept.add(lines)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.kept == nil:
	case s.program == nil:
		s.taken = false
	case s.kept.Len() > 0:
		s.leave(s.kept)
	}
	return nil
}
