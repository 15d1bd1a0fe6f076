// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"context"
	"fmt"
	"os"
)

// stay makes sure that the path still names the file that is written. People rotate, remove and empty files under a writer; lines that go on into a
// file that nobody finds would be confirmed and lost. A file that is gone from its path is closed and the path opened anew; one that was emptied
// or added to is written from its present end. In a cluster the other writer may be a successor, so a file that has grown fails one attempt first.
func (s *sink) stay(ctx context.Context) error {
	if s.file == nil {
		return s.reopen(ctx)
	}
	held, err := s.file.Stat()
	if err != nil {
		return s.wrap(err)
	}
	if there, err := os.Stat(s.path); err != nil || !os.SameFile(there, held) {
		s.log.Warn("the output file was moved or removed; reopening its path", "path", s.path)
		return s.reopen(ctx)
	}
	if s.dirty {
		return s.cutBack()
	}
	if held.Size() < s.size {
		s.log.Warn("the output file was truncated by another program; appending at its new end", "path", s.path)
		if err := s.chooseFormat(); err != nil {
			return s.wrap(err)
		}
	}
	if held.Size() > s.size && s.fence != nil && !s.doubted {
		s.doubted = true
		return s.wrap(unexpectedSize(held.Size(), s.size))
	}
	if held.Size() != s.size {
		return s.repair()
	}
	return nil
}

// reopen opens the path again; a file that could not be locked or mended is not written.
func (s *sink) reopen(ctx context.Context) error {
	_ = s.Close() // all that was confirmed is synced
	err := s.Open(ctx, s.request)
	if err != nil {
		_ = s.Close()
	}
	return err
}

// kept says that what was just synced can be found: the file still has a name.
func (s *sink) kept() error {
	if n, err := links(s.file); err != nil {
		return s.wrap(err)
	} else if n == 0 {
		return fmt.Errorf("%s was removed while lines were written to it", s.path)
	}
	return nil
}
