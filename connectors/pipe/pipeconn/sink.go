// SPDX-License-Identifier: Apache-2.0

package pipeconn

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/nervix-go/nervix/connectors/pipe"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// sinkGrace is how long a program may work after its input has ended.
const sinkGrace = 8 * time.Second

// patience is how long one attempt waits for a reader. The host takes a connector for hung that is silent for a minute.
const patience = 30 * time.Second

// write is one block of lines on its way. It outlasts attempts while the reader pauses, and ends with the pipe.
type write struct {
	text  []byte
	count int
	done  chan error // nil when there is none
}

type sink struct {
	*shared
	command string // empty for standard output
	program *program
	write   write
	env     sdk.Environment
}

// Open starts the program.
func (s *sink) Open(_ context.Context, r sdk.SinkRequest) (err error) {
	if s.command, s.env = r.Client[pipe.Command], r.Environment; s.command != "" {
		s.program, err = start(s.command, s.env, true)
	}
	return err
}

// Publish says delivered when the pipe has taken the lines, and a program has shown that it reads.
func (s *sink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) (err error) {
	text, ok := p.Lines()
	for i := 0; !ok && i < p.Len(); i++ {
		text = append(append(text, p.Payload(i)...), '\n')
	}
	if s.write.done == nil {
		if err := s.begin(text, p.Len()); err != nil {
			return err
		}
	}
	waiting, cancel := osclock.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case err = <-s.write.done:
		s.write.done = nil
	case <-waiting.Done():
		return context.Cause(ctx) // the same payloads come again
	}
	if err == nil && bytes.HasPrefix(text, s.write.text) {
		a.Delivered(p.ID(0), p.ID(s.write.count-1))
	}
	if err != nil && s.program != nil { // the next attempt starts another
		err = cmp.Or(s.Close(), errors.New("the command ended before its input did"))
	}
	return err
}

func (s *sink) begin(text []byte, count int) (err error) {
	if s.command != "" && s.program == nil {
		if s.program, err = start(s.command, s.env, true); err != nil {
			return err
		}
	}
	to := s.Out
	if s.program != nil {
		to = s.program.pipe
	}
	s.write = write{append(s.write.text[:0], text...), count, make(chan error, 1)}
	go func(w write, p *program) {
		err := s.env.Lease.Check()
		if err == nil {
			_, err = to.Write(w.text)
		}
		if err == nil && p != nil {
			err = p.awaitReading(len(w.text))
		}
		w.done <- err
	}(s.write, s.program)
	return nil
}

// Close ends the input of the program and waits for it. Past the lease it is killed first, so that it writes nothing more.
func (s *sink) Close() error {
	p := s.program
	if p == nil {
		return nil
	}
	if s.env.Lease.Check() != nil {
		p.signal(syscall.SIGKILL)
	}
	s.program, _ = nil, p.pipe.Close()
	ended := p.end(sinkGrace, s.env.Lease)
	if s.env.Lease.Check() != nil {
		return nil // that it was killed is no failure of the command
	}
	if !ended {
		return errors.New("the command still ran after the end of its input, and was killed")
	}
	return p.failure
}
