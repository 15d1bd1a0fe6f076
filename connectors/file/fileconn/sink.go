// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/connectors/file/fileconn/pack"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// writeBuffer is how many bytes are gathered before a write.
const writeBuffer = 1 << 20

// sink appends lines to one file. size is the length up to which the file is known to hold whole, synced lines.
type sink struct {
	request  sdk.SinkRequest
	log      *slog.Logger
	root     *fileroot.Root
	file     *os.File
	lock     *fileLock
	format   *pack.Format // nil for plain text
	framer   textstream.Framer
	intent   intent
	name     string // relative to root
	path     string // absolute
	size     int64
	fence    func() error // says whether the lease lasts; nil without one
	unsynced int64        // bytes that the publication under way, or a failed one, wrote beyond size
	doubted  bool         // a publication was refused for the size of the file
	dirty    bool         // bytes beyond size could not be cut off
	blank    bool         // the file has bytes but no content, like an empty archive
	hadRows  bool         // the file had content when it was opened
	buf      []byte
	block    []byte // buf as an Avro block

	// sharedRoot, if not nil, serves as root. Its owner closes it after the sink.
	sharedRoot *fileroot.Root
	// tokenFile is set between lockCommits and unlockCommits.
	tokenFile *os.File
}

// Open implements sdk.Sink.
func (s *sink) Open(ctx context.Context, r sdk.SinkRequest) error {
	name, err := cleanPath(r.Options["path"])
	if err != nil {
		return err
	}
	s.root = s.sharedRoot
	if s.root == nil {
		s.root, err = openRoot(r.Client, r.Environment)
		if err != nil {
			return err
		}
	}
	s.request, s.log = r, logOf(r.Environment)
	s.framer = textstream.NewFramer(framing.Kind(r.Format.Framing), r.Format.Layout)
	if r.Environment.Lease != nil {
		s.fence = r.Environment.Lease.Check
	}
	s.name, s.path, s.dirty = name, s.root.Path(name), false
	if err := s.create(name); err != nil {
		return failure(s.path, err)
	}
	if s.lock, err = lockFile(ctx, s.file, s.fence != nil); err != nil {
		return s.wrap(err)
	}
	if s.lock.bypassed {
		s.log.Warn("the previous writer of the output file is frozen; writing without its lock", "path", s.path)
	}
	markOutput(s.file)
	s.intent = intentOf(s.root, name, s.file)
	// The last writer may have had MODE EXACTLY ONCE even if this one has not. Partitions never do.
	if s.tokenFile == nil && s.sharedRoot == nil {
		if _, err := s.lockCommits(ctx, false); err != nil {
			return err
		}
		defer s.unlockCommits()
	}
	if s.format != nil && s.sharedRoot == nil { // partitions are opened too often to list their directories
		s.recallSavedTail()
	}
	return s.repair()
}

// create opens the file, creating it and its directories if needed. Their directory entries are
// fsynced so that a confirmed line cannot be lost with them. The file is opened for appending, so
// that lines of other writers are never overwritten.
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
	return s.chooseFormat()
}

func (s *sink) wrap(err error) error { return fmt.Errorf("%s: %w", s.path, withoutPath(err)) }

// Publish implements sdk.Sink: everything is written and synced, or nothing of it stays.
func (s *sink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) error {
	if err := s.stay(ctx); err != nil {
		return err
	}
	if err := s.writeHeader(); err != nil {
		return err
	}
	var end int64
	var err error
	text, inBlock := p.Lines()
	if inBlock = inBlock && !s.framer.Kind.Binary(); inBlock {
		end, err = s.writeBlock(text, s.size)
	} else {
		end, err = s.writeEach(p)
	}
	if err == nil && end > s.size {
		if err = unix.Fdatasync(int(s.file.Fd())); err != nil {
			err = s.wrap(err)
		} else {
			err = errors.Join(s.kept(), s.keptHeader(end))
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
	write := s.append
	if s.format != nil {
		write = s.appendMembers
	}
	n, err := write(text, offset)
	if err != nil {
		err = s.wrap(err)
	}
	return offset + int64(n), err
}

// writeEach frames and appends the payloads, and returns the new end of the file.
func (s *sink) writeEach(p sdk.Payloads) (end int64, err error) {
	end = s.size
	err = s.frameEach(p, func(text []byte) (err error) {
		end, err = s.writeBlock(text, end)
		return err
	})
	return end, err
}

// frameEach passes the framed payloads to write, about writeBuffer bytes at a time. It leaves out
// those that would become several records.
func (s *sink) frameEach(p sdk.Payloads, write func([]byte) error) error {
	s.buf = slices.Grow(s.buf, min(p.Bytes()+p.Len(), writeBuffer))
	avro, count := s.framer.Kind == framing.Avro, 0
	flush := func() error {
		text := s.buf
		if avro && count > 0 {
			s.block = textstream.AppendAvroBlock(s.block[:0], s.framer.Sync(), count, s.buf)
			text = s.block
		}
		s.buf, count = s.buf[:0], 0
		return write(text)
	}
	for i := range p.Len() {
		text := p.Payload(i)
		if !s.framer.Fits(text) {
			continue
		}
		if len(s.buf) > 0 && len(s.buf)+len(text)+1 > writeBuffer {
			if err := flush(); err != nil {
				return err
			}
		}
		if count++; avro {
			s.buf = append(s.buf, text...)
		} else {
			s.buf = s.framer.Append(s.buf, text)
		}
	}
	err := flush()
	if cap(s.buf) > 4*writeBuffer {
		s.buf, s.block = nil, nil
	}
	return err
}

// answer tells the outcome in runs. A payload with a line end in it would become two lines, so it is refused.
func (s *sink) answer(p sdk.Payloads, a *sdk.Answers) {
	run := 0
	for i := 0; i <= p.Len(); i++ {
		if i < p.Len() && s.framer.Fits(p.Payload(i)) {
			continue
		}
		if i > run {
			a.Delivered(p.ID(run), p.ID(i-1))
		}
		if i < p.Len() {
			a.Rejected(p.ID(i), p.ID(i), "the payload contains a newline, so it cannot be one line of a file")
		}
		run = i + 1
	}
}

// Close implements sdk.Sink; the lock goes with the file.
func (s *sink) Close() error {
	if s.root == nil {
		return nil
	}
	s.finishEmpty()
	s.lock.release()
	err := closed(s.file)
	if s.sharedRoot == nil {
		err = errors.Join(err, s.root.Close())
	}
	s.file, s.root, s.lock = nil, nil, nil
	return err
}
