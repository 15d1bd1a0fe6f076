// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// shared is what the sources of one connector have in common.
type shared struct {
	now    func() vtime.Mono
	seen   endings
	passed passedWatches
	// spare is how many more files patterns may keep open.
	spare atomic.Int64
}

// files is what a PATH names: a single file, or those of a pattern.
type files interface {
	read(ctx context.Context, b *sdk.Batch) error
	// repeat delivers a line once more, with the buffer given.
	repeat(at position, with *lines, b *sdk.Batch) error
	// settled says that every delivery up to this one is durable.
	settled(at position)
	// contains reports whether a position still names the record that it was made for.
	contains(identity []byte, at position) bool
	close() error
}

// source checks what the host asks for and hands it to the files of its path.
type source struct {
	*shared
	root     *fileroot.Root
	files    files
	rejected lines
	// history is nil unless the first Read has yet to check it.
	history *historyCheck
}

// Open implements sdk.Source.
func (s *source) Open(ctx context.Context, r sdk.SourceRequest) (none sdk.SourceOpened, err error) {
	limit, err := strconv.Atoi(r.Client["max_line_bytes"])
	if err != nil || limit < 1 || limit > r.Environment.MaxPayload {
		return none, sdk.Definitive(fmt.Errorf("max_line_bytes must be between 1 and %d", r.Environment.MaxPayload))
	}
	name, err := cleanPath(r.Options["path"])
	if err != nil {
		return none, err
	}
	if s.root, err = openRoot(r.Client, r.Environment); err != nil {
		return none, err
	}
	r.Environment.Log = logOf(r.Environment)
	s.rejected.split = framing.Splitter{Kind: framing.Kind(r.Framing), Limit: limit, TrustLines: true}
	var opened sdk.SourceOpened
	d := folder{s.root, name, &resuming{}, s.rejected.split.Kind}
	open := func() {
		if opened, err = s.open(d, r); err == nil {
			opened.Changed = s.changed(r.Verify, opened.Restarted)
		}
	}
	if err := d.resuming.during(ctx, open); err != nil {
		return none, err
	}
	if errors.Is(err, errNotRegular) && isDirectory(s.root.Path(name)) {
		hint := fmt.Errorf("%s is a directory; read its files with '%s'", s.root.Path(name), filepath.Join(name, "**/*"))
		return none, sdk.Definitive(hint)
	}
	if err != nil {
		return none, failure(s.root.Path(name), err)
	}
	if opened.Detail != "" { // it already says that earlier files are not read
		s.history = nil
	}
	return opened, nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// open chooses how to read the path. One plain file needs only one position and is read by single.
// Everything else is read by pattern, which keeps a position per file: a glob, WHOLE, an encoded
// file, or a path whose stored position belongs to another file that still matters. A source that
// has switched to pattern stays with it, so there is never doubt which positions are current.
func (s *source) open(d folder, r sdk.SourceRequest) (none sdk.SourceOpened, err error) {
	p := &pattern{
		shared: s.shared, folder: d, log: r.Environment.Log, lines: lines{split: s.rejected.split},
		follow: r.Options["follow"] == "true", whole: r.Options["whole"] == "true", share: share{Share: r.Share},
	}
	p.order = order{byTime: r.Ordered && p.follow, undivided: r.Ordered}
	for _, stored := range r.Partitions {
		p.restore(stored)
	}
	if len(r.History) > 0 {
		s.history = &historyCheck{pattern: p, earlier: r.History}
	}
	previous := p.predecessor(r)
	if p.literal = d.isLiteral(previous) && !p.divided(); !p.literal {
		if p.glob, err = fileroot.ParseGlob(d.name); err != nil {
			return none, sdk.Definitive(err)
		}
		p.warnPartialRecursion()
		s.files = p
		return p.begin(previous)
	}
	f, _, err := d.open(d.name)
	encoded := packedName(d.name)
	if err == nil {
		defer f.Close()
		encoded, err = f.packed(), checkEncoding(f, d.framing)
	}
	switched := previous == nil && len(r.Partitions) > 0
	if !p.whole && !encoded && !switched && !p.outgrows(previous, f) {
		one := &single{
			shared: s.shared, lines: p.lines, ingestor: r.ID,
			reader: reader{name: d.name, path: d.root.Path(d.name), finite: !p.follow},
		}
		s.files = one
		if opened, err := one.open(d, r); !errors.Is(err, errDamagedRotation) {
			return opened, err
		}
	}
	if err != nil && !(missing(err) && (p.follow || d.rotatedSince(0))) {
		return none, err
	}
	s.files = p
	return p.begin(previous)
}

// Read implements sdk.Source.
func (s *source) Read(ctx context.Context, b *sdk.Batch) error {
	if s.history != nil {
		s.history.report(b)
		s.history = nil
		return nil
	}
	return s.files.read(ctx, b)
}

// Reject implements sdk.Source: the line is read again.
func (s *source) Reject(_ context.Context, position []byte, b *sdk.Batch) error {
	at, ok := parsePosition(position)
	if !ok {
		return errors.New("cannot redeliver a record: its position is invalid")
	}
	return s.files.repeat(at, &s.rejected, b)
}

// Acknowledge implements sdk.Acknowledger.
func (s *source) Acknowledge(_ context.Context, position []byte) error {
	if at, ok := parsePosition(position); ok {
		s.files.settled(at)
	}
	return nil
}

// Close implements sdk.Source.
func (s *source) Close() error {
	if s.root == nil {
		return nil
	}
	if s.files == nil {
		return s.root.Close()
	}
	return errors.Join(s.files.close(), s.root.Close())
}
