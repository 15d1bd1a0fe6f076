// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"context"
	"errors"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// onceSink is the sink of MODE EXACTLY ONCE. It stages records in memory and appends them at the commit.
type onceSink struct {
	sink
	staged []byte
	ends   []int // of the pieces of staged, which are compressed separately
}

// Publish implements sdk.Sink.
func (s *onceSink) Publish(_ context.Context, p sdk.Payloads, a *sdk.Answers) error {
	if text, inBlock := p.Lines(); inBlock && !s.framer.Kind.Binary() {
		a.AllDelivered(p)
		return s.stage(text)
	}
	s.answer(p, a)
	return s.frameEach(p, s.stage)
}

func (s *onceSink) stage(text []byte) error {
	for len(text) > 0 {
		piece := s.firstPiece(text)
		s.staged = append(s.staged, piece...)
		s.ends = append(s.ends, len(s.staged))
		text = text[len(piece):]
	}
	return nil
}

// takeStaged returns the bytes to append. They are valid until the next Publish.
func (s *onceSink) takeStaged() []byte {
	text, ends := s.staged, s.ends
	s.staged, s.ends = text[:0], ends[:0]
	if cap(text) > 16*writeBuffer {
		s.staged = nil
	}
	if s.format == nil {
		return text
	}
	var members []byte
	start := 0
	for _, end := range ends {
		members = append(members, s.format.Encode(text[start:end])...)
		start = end
	}
	return members
}

// Token implements sdk.Committer.
func (s *onceSink) Token(ctx context.Context, _ []byte) ([]byte, error) {
	last, err := s.lockCommits(ctx, true)
	if err != nil {
		return nil, err
	}
	s.unlockCommits()
	token := last.of(s.request.ID)
	if token == nil && last != (storedToken{}) && s.size > 0 {
		s.request.Warnings.Set("foreign token",
			s.path+" was written by another emitter or with another data directory, so its rows may repeat")
	}
	return token, nil
}

// CommitToken implements sdk.Committer.
func (s *onceSink) CommitToken(ctx context.Context, previous, next []byte) error {
	last, err := s.lockCommits(ctx, true)
	if err != nil {
		return err
	}
	defer s.unlockCommits()
	if !bytes.Equal(last.of(s.request.ID), previous) {
		return sdk.ErrTokenMismatch
	}
	if err := s.stay(ctx); err != nil {
		return err
	}
	if err := s.writeHeader(); err != nil {
		return err
	}
	token := storedToken{Emitter: xxh3.HashString(s.request.ID)}
	copy(token.Token[:], next)
	text := s.takeStaged()
	if len(text) == 0 {
		return s.storeRecord(commitRecord{Token: token}, true)
	}

	// The record is durable before the first row is written, so that recovery can tell from the
	// file how far the append has come. The commit takes effect with its last byte.
	var info unix.Stat_t
	if err := unix.Fstat(int(s.file.Fd()), &info); err != nil {
		return s.wrap(err)
	}
	record := commitRecord{
		Token: token, Previous: last, Inode: info.Ino, Start: s.size, Length: int64(len(text)), Hash: xxh3.Hash(text),
	}
	copy(record.Sample[:], text)
	if err := s.storeRecord(record, true); err != nil {
		return err
	}
	if err := s.appendSynced(text); err != nil {
		return errors.Join(err, s.undoAppend(last))
	}
	return s.storeRecord(commitRecord{Token: token}, false) // recovery would reach the same result
}

// appendSynced uses a single write, which a kill can end only at a multiple of sector. It needs no
// lease, because a successor waits for the lock.
func (s *onceSink) appendSynced(text []byte) error {
	n, err := s.file.Write(text)
	s.unsynced = int64(n)
	if err == nil {
		err = unix.Fdatasync(int(s.file.Fd()))
	}
	if err != nil {
		return s.wrap(err)
	}
	end := s.size + s.unsynced
	if err := errors.Join(s.kept(), s.keptHeader(end)); err != nil {
		return err
	}
	s.size, s.unsynced = end, 0
	return nil
}

// undoAppend removes a failed append and restores the token. If another program has changed the
// file meanwhile, it leaves the decision to recovery.
func (s *onceSink) undoAppend(last storedToken) error {
	info, err := s.file.Stat()
	if err != nil || info.Size() != s.size+s.unsynced {
		return err
	}
	if err := errors.Join(s.file.Truncate(s.size), s.file.Sync()); err != nil {
		return s.wrap(err)
	}
	return s.storeRecord(commitRecord{Token: last}, true)
}

// Token implements sdk.Committer.
func (s *anySink) Token(ctx context.Context, expected []byte) ([]byte, error) {
	return s.Sink.(*onceSink).Token(ctx, expected)
}

// CommitToken implements sdk.Committer.
func (s *anySink) CommitToken(ctx context.Context, previous, next []byte) error {
	return s.Sink.(*onceSink).CommitToken(ctx, previous, next)
}
