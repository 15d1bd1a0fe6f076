// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// lockWait is how long a successor waits for the lock of an orphan (nspl 14.6).
	lockWait = 5 * time.Second
	lockPoll = 50 * time.Millisecond
	// writeBuffer is gathered before a write.
	writeBuffer = 1 << 20
)

// sink appends lines to one file. size is the length up to which the file is known to hold whole, synced lines.
type sink struct {
	request  sdk.SinkRequest
	log      *slog.Logger
	root     *fileroot.Root
	file     *os.File
	intent   intent
	path     string // absolute
	size     int64
	fence    func() error // says whether the lease lasts; nil without one
	unsynced int64        // bytes that the publication under way, or a failed one, wrote beyond size
	doubted  bool         // a publication was refused for the size of the file
	dirty    bool         // bytes beyond size could not be cut off
	buf      []byte
}

// Open implements sdk.Sink.
func (s *sink) Open(ctx context.Context, r sdk.SinkRequest) error {
	name, err := cleanPath(r.Options["path"])
	if err != nil {
		return err
	}
	if s.root, err = openRoot(r.Client, r.Environment); err != nil {
		return err
	}
	s.request, s.log = r, logOf(r.Environment)
	if r.Environment.Lease != nil {
		s.fence = r.Environment.Lease.Check
	}
	s.path, s.dirty = s.root.Path(name), false
	if err := s.create(name); err != nil {
		return failure(s.path, err)
	}
	if err := s.lock(ctx); err != nil {
		return err
	}
	markOutput(s.file)
	s.intent = intentOf(s.root, name, s.file)
	return s.repair()
}

// create opens the file, making it and its folders; their entries are synced so that a confirmed line cannot vanish with them. It is appended
// to, so that no line of somebody else is overwritten.
func (s *sink) create(name string) (err error) {
	const flag = os.O_RDWR | os.O_APPEND
	if s.file, err = s.root.OpenFile(name, flag, 0); errors.Is(err, os.ErrNotExist) {
		s.file, err = s.root.OpenFile(name, flag|os.O_CREATE, 0o644)
	}
	if err != nil {
		return err
	}
	info, err := s.file.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errNotRegular
	}
	return checkEncoding(s.file)
}

func (s *sink) wrap(err error) error { return fmt.Errorf("%s: %w", s.path, withoutPath(err)) }

// lock takes the file for itself; an orphan of a killed host lets go within moments.
func (s *sink) lock(ctx context.Context) error {
	for enough := osclock.After(lockWait); ; {
		err := unix.Flock(int(s.file.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR):
			return s.wrap(err)
		case enough.Left() <= 0:
			return fmt.Errorf("%s is locked by another writer; one emitter may write a path, and others may not hold its lock", s.path)
		}
		if err := osclock.Wait(ctx, lockPoll); err != nil {
			return s.wrap(err)
		}
	}
}

// Publish implements sdk.Sink: everything is written and synced, or nothing of it stays.
func (s *sink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) error {
	if err := s.stay(ctx); err != nil {
		return err
	}
	var end int64
	var err error
	text, inBlock := p.Lines()
	if inBlock {
		end, err = s.writeBlock(text, s.size)
	} else {
		end, err = s.writeEach(p)
	}
	if err == nil && end > s.size {
		if err = unix.Fdatasync(int(s.file.Fd())); err != nil {
			err = s.wrap(err)
		} else {
			err = s.kept()
		}
	}
	if err != nil {
		return errors.Join(err, s.cutBack())
	}
	s.size, s.unsynced = end, 0
	s.intent.clear()
	if inBlock {
		a.AllDelivered(p)
	} else {
		s.answer(p, a)
	}
	return nil
}

// writeBlock writes whole lines at the end of the file, which is at offset, and gives its end afterwards.
func (s *sink) writeBlock(text []byte, offset int64) (end int64, err error) {
	n, err := s.append(text, offset)
	if err != nil {
		err = s.wrap(err)
	}
	return offset + int64(n), err
}

// writeEach makes lines of the payloads and leaves out those that hold a line end.
func (s *sink) writeEach(p sdk.Payloads) (end int64, err error) {
	if s.buf == nil {
		s.buf = make([]byte, 0, writeBuffer)
	}
	end = s.size
	flush := func() error {
		end, err = s.writeBlock(s.buf, end)
		s.buf = s.buf[:0]
		return err
	}
	for i := range p.Len() {
		text := p.Payload(i)
		if bytes.IndexByte(text, newline) >= 0 {
			continue
		}
		if len(s.buf) > 0 && len(s.buf)+len(text)+1 > writeBuffer {
			if err := flush(); err != nil {
				return end, err
			}
		}
		s.buf = append(append(s.buf, text...), newline)
	}
	err = flush()
	if cap(s.buf) > 4*writeBuffer {
		s.buf = nil
	}
	return end, err
}

// answer tells the outcome in runs. A payload with a line end in it would become two lines, so it is refused.
func (s *sink) answer(p sdk.Payloads, a *sdk.Answers) {
	run := 0
	for i := 0; i <= p.Len(); i++ {
		if i < p.Len() && bytes.IndexByte(p.Payload(i), newline) < 0 {
			continue
		}
		if i > run {
			a.Delivered(p.ID(run), p.ID(i-1))
		}
		if i < p.Len() {
			a.Rejected(p.ID(i), p.ID(i), "the payload holds a line end, so it cannot be one line of a file")
		}
		run = i + 1
	}
}

// Close implements sdk.Sink; the lock goes with the file.
func (s *sink) Close() error {
	if s.root == nil {
		return nil
	}
	err := errors.Join(closed(s.file), s.root.Close())
	s.file, s.root = nil, nil
	return err
}
