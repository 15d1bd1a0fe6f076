// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"context"
	"io"
	"path/filepath"
	"slices"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// single reads the one file that a path names, to its end or followed.
type single struct {
	*shared
	reader
	file  *input
	lines lines
	tail  *tail // nil unless the file is followed
	gaps  gapList
	// ingestor is sdk.SourceRequest.ID, under which lateWrites is passed to the next source.
	ingestor   string
	lateWrites lateWrites
}

func (s *single) open(d folder, r sdk.SourceRequest) (none sdk.SourceOpened, err error) {
	var b beginning
	if s.finite {
		b, err = d.once(r)
	} else {
		b, err = d.home().resume(r, &s.seen, s.path)
	}
	if s.file, s.last = b.file, b.at; err != nil {
		return none, err
	}
	if err := checkEncoding(s.file, d.framing); err != nil {
		return none, err
	}
	s.checkBody(&b, r.Identity)
	if !s.finite {
		s.tail = &tail{folder: d, now: s.now, wait: osclock.Wait, unwritten: unwritten}
		if err := s.tail.begin(b.file, b.id, b.at.place); err != nil {
			return none, err
		}
		if fits, _ := b.id.fits(bytes.NewReader(s.tail.head), position{}); !fits { // the tail would not notice a cut before its first look
			return none, errRewritten
		}
	}
	b.id.tag = tagOf(s.name)
	out := sdk.SourceOpened{Identity: b.id.bytes(), Constants: map[string]string{"path": s.path}, Restarted: b.restarted}
	if b.why != "" { // an ordinary rotation has no reason
		out.Detail = s.path + ": " + b.why + "; reading begins at its start"
	}
	if len(r.Identity) == 0 && !b.restarted && !s.finite && d.home().hasRotations() {
		out.Detail = s.path + " has been rotated, and its earlier files are not read"
	}
	s.gaps = b.gaps
	switch {
	case b.why == "", b.why == foreignIdentity, b.why == foreignPosition:
	case !s.finite && b.why != replacedWhy:
		s.gaps.add("%s: records may have been removed before they were read: %s; %s", s.path, b.why, fileroot.RewrittenGap)
	case len(r.Position) > 0:
		s.gaps.add("%s: %s; %s", s.path, b.why, fileroot.RewrittenGap)
	}
	err = s.seek(&s.lines, s.file)
	if err == nil {
		s.lateWrites = s.passed.exchange(s.ingestor, nil)
	}
	return out, err
}

// hasRotations reports whether a rotated copy of the path can be found.
func (d folder) hasRotations() bool {
	dir := filepath.Dir(d.name)
	names, _ := d.root.Names(dir)
	return slices.ContainsFunc(names, func(name string) bool { return d.rotated(filepath.Join(dir, name)) })
}

// once opens a file that is read to its end.
func (d folder) once(r sdk.SourceRequest) (beginning, error) {
	f, info, err := d.open(d.name)
	if err != nil {
		return beginning{}, err
	}
	id, at, why, err := recognize(f, info.Size(), r.Identity, r.Position)
	return beginning{file: f, id: id, at: at, restarted: why != "", why: why}, err
}

func (s *single) read(ctx context.Context, b *sdk.Batch) (err error) {
	if s.gaps.report(b) {
		return nil // following would delay the report until the next record
	}
	if s.finite {
		if err = s.fill(&s.lines, b); err == io.EOF {
			s.reportEnd(b)
		}
	} else {
		err = s.follow(ctx, b)
	}
	if err == io.EOF && len(s.lateWrites) > 0 {
		s.passed.exchange(s.ingestor, s.lateWrites).close()
		s.lateWrites = nil
	}
	if err != nil && err != io.EOF {
		return failure(s.path, err)
	}
	return err
}

func (s *single) repeat(at position, with *lines, b *sdk.Batch) error {
	return s.reader.repeat(s.file, at, with, b)
}

func (s *single) settled(at position) {
	if s.tail != nil {
		s.tail.safe = max(s.tail.safe, at.end)
	}
}

func (s *single) close() error {
	s.lateWrites.close()
	return s.file.Close()
}
