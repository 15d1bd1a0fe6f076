// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// sink appends one line per payload. size is the length of the complete, fsynced data.
type sink struct {
	file *os.File
	size int64
}

// Open adds a missing final newline. The last line may be user data or a torn write, so it is kept.
func (s *sink) Open(_ context.Context, r sdk.SinkRequest) error {
	f, _, err := openBelow(r.Client, r.Options, r.Environment, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	s.file = f
	if s.size, err = f.Seek(0, io.SeekEnd); err != nil || s.size == 0 {
		return err
	}
	last := make([]byte, 1)
	if _, err := f.ReadAt(last, s.size-1); err != nil || last[0] == '\n' {
		return err
	}
	s.size++
	_, err = f.WriteString("\n")
	return err
}

// Publish reports success only after fsync. A failed write is rolled back and redelivered.
func (s *sink) Publish(_ context.Context, p sdk.Payloads, a *sdk.Answers) error {
	var text []byte
	for i := range p.Len() {
		text = append(append(text, p.Payload(i)...), '\n')
	}
	_, err := s.file.WriteAt(text, s.size)
	if err == nil {
		err = s.file.Sync()
	}
	if err != nil {
		return errors.Join(err, s.file.Truncate(s.size))
	}
	s.size += int64(len(text))
	a.AllDelivered(p)
	return nil
}

// Close is called once, also after an Open that failed.
func (s *sink) Close() error {
	if s.file == nil {
		return nil
	}
	return s.file.Close()
}
