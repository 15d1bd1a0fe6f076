// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/fileorder"
	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/host/codec/hivepath"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// maxFiles leaves room for as many replaced files that are not retired yet.
	maxFiles = sdk.MaxPartitions / 2
	// maxName leaves room for the version in the identity of a partition.
	maxName = sdk.MaxPartitionBytes - 100
	// These bound scanner.unsent.
	maxUnsentEvents = 64
	maxUnsentBytes  = 512 << 10
)

// partition is a version of a file whose position the host stores.
type partition struct {
	object
	number uint32
}

// event is what the scanner passes to the source. Exactly one field is set.
type event struct {
	piece  piece
	notice func(*sdk.Batch)
	err    error // the last event; io.EOF if a finite source has read everything
}

// scanner lists and decodes files on its own goroutine. Every acknowledgement cancels Source.Read,
// which must not abort a request or wait for one.
type scanner struct {
	store  store
	layout arrowcodec.Layout
	limits limits
	follow bool
	// ordered means that files are read in the order of package fileorder, instead of by name.
	ordered bool
	events  chan []event
	// unsent has the next events, whose messages have unsentBytes.
	unsent      []event
	unsentBytes int
	// begin and postpone run on the goroutine of the source, in order with the pieces.
	begin    func(*partition)
	postpone func(postponedNotice)

	files    map[string]*progress
	departed map[fileID]departure
	unread   map[string]string // the reported problems, by name
	absent   map[string]bool   // the fields that were reported as null
	versions map[string]bool   // of the last listing
	history  sdk.History       // until the first listing
	greatest uint32            // of the partition numbers
}

// progress is how far a file has been passed to the source.
type progress struct {
	*partition
	last     position // of the last piece; zero before the first
	next     int64
	done     bool // also set if the rest cannot be decoded
	caughtUp bool // the host knows that it is done
	// withheld means that the service did not deliver the rest, so it is requested again after backoff.
	withheld bool
	backoff  bucket.Backoff
	failed   bool // it has had its message error
}

func (f *progress) hasRows() bool { return f.last.Rows > 0 }

// resumeAfter continues a file after a piece that was delivered earlier.
func (f *progress) resumeAfter(at position) {
	f.last, f.next = at, at.end()
	if at.Last {
		f.next, f.done = ended, true
	}
}

func (s *scanner) run(ctx context.Context) {
	var err error
	for attempt := range osclock.Attempts(ctx, 0) {
		err = s.scan(ctx)
		if err != nil || !s.follow {
			break
		}
		attempt.Interval = s.store.interval()
	}
	if err == nil && s.follow {
		err = context.Cause(ctx)
	}
	if err == nil {
		err = io.EOF
	}
	s.send(ctx, event{err: err})
}

// send passes an event to the source. Events wait until there are enough for a large batch, or until the end of
// their file, because each batch costs the host an fsync.
func (s *scanner) send(ctx context.Context, e event) {
	s.unsent = append(s.unsent, e)
	if e.piece.message != nil {
		s.unsentBytes += len(*e.piece.message)
	}
	if e.err != nil || len(s.unsent) >= maxUnsentEvents || s.unsentBytes >= maxUnsentBytes {
		s.flush(ctx)
	}
}

func (s *scanner) flush(ctx context.Context) {
	if len(s.unsent) == 0 {
		return
	}
	select {
	case s.events <- s.unsent:
	case <-ctx.Done():
	}
	s.unsent, s.unsentBytes = nil, 0
}

func (s *scanner) notify(ctx context.Context, notice func(*sdk.Batch)) {
	s.send(ctx, event{notice: notice})
}

// notifyAfter is notify for a notice that must wait until the rows of a partition so far are acknowledged.
func (s *scanner) notifyAfter(ctx context.Context, number uint32, notice func(*sdk.Batch)) {
	s.notify(ctx, func(*sdk.Batch) { s.postpone(postponedNotice{number, notice}) })
}

// retire retires a partition once its rows are acknowledged.
func (s *scanner) retire(ctx context.Context, number uint32) {
	s.notifyAfter(ctx, number, func(b *sdk.Batch) { b.Retire(number) })
}

// report lists a file as unread, or takes that back if problem is empty.
func (s *scanner) report(ctx context.Context, name, problem string) {
	if s.unread[name] == problem {
		return
	}
	if s.unread[name] = problem; problem == "" {
		delete(s.unread, name)
	}
	s.notify(ctx, func(b *sdk.Batch) {
		if b.Unread(name, problem); problem != "" && !s.follow {
			b.Incomplete()
		}
	})
}

// scan reads what is new in one listing. It announces all new files first, so that those which are
// yet to be read hold the watermark back.
func (s *scanner) scan(ctx context.Context) error {
	defer s.flush(ctx)
	objects, err := s.store.list(ctx, s.hasPosition)
	if err != nil {
		return err
	}
	if len(objects) > maxFiles {
		return sdk.Definitive(fmt.Errorf("more than %d files match; choose a narrower path or prefix, "+
			"or remove files that have been read", maxFiles))
	}
	if store, ok := s.store.(summarizer); ok {
		s.notify(ctx, store.summarize(len(objects), s.follow))
	}
	listed := make(map[string]bool, len(objects))
	s.versions = make(map[string]bool, len(objects))
	for _, o := range objects {
		listed[o.name], s.versions[o.version] = true, true
	}
	s.checkHistory(ctx, listed)
	for name := range s.unread {
		if !listed[name] {
			s.report(ctx, name, "")
		}
	}
	vanished := map[string]string{} // the names of the files that had delivered rows, by version
	for name, f := range s.files {
		if len(objects) == 0 { // an unmounted directory looks like this, so the positions are kept
			s.catchUp(ctx, f)
		} else if !listed[name] {
			if f.hasRows() {
				vanished[f.version] = name
			}
			s.keepPosition(ctx, f)
			s.forget(ctx, f)
		}
	}
	var pending []*progress
	var lastRead fileorder.File
	for _, o := range objects {
		if former, ok := vanished[o.version]; ok {
			s.reportRenamed(ctx, o, former)
		}
		if f := s.admit(ctx, o); f != nil {
			pending = append(pending, f)
		} else if o.problem == "" && o.modified > lastRead.Modified {
			lastRead = o.place()
		}
	}
	s.evictDepartures(ctx)
	if s.ordered {
		fileorder.Sort(pending, func(f *progress) fileorder.File { return f.place() })
	}
	for _, f := range pending {
		if s.ordered && !f.withheld {
			s.reportLate(ctx, f, lastRead)
		}
		s.flush(ctx) // opening a file may take long
		err := s.read(ctx, f)
		if _, ok := errors.AsType[storeError](err); ok || ctx.Err() != nil {
			return fmt.Errorf("%s: %w", f.name, errors.Join(err, ctx.Err()))
		} else if err != nil {
			s.report(ctx, f.name, err.Error())
		}
		f.done, f.withheld = true, bucket.IsUnreadable(err)
		s.catchUp(ctx, f)
		if f.withheld {
			f.backoff.Postpone()
		}
		if errors.Is(err, bucket.ErrRefused) && !f.failed {
			f.failed = true
			s.sendError(ctx, f.name, err)
		}
	}
	return ctx.Err()
}

func (o object) place() fileorder.File { return fileorder.File{Name: o.name, Modified: o.modified} }

// reportLate reports a gap if a new file precedes one that has been read.
func (s *scanner) reportLate(ctx context.Context, f *progress, read fileorder.File) {
	if reason := fileorder.LateGap(f.place(), read); reason != "" && f.next == 0 {
		s.notify(ctx, func(b *sdk.Batch) { b.Gap(reason, 0) })
	}
}

// reportRenamed reports a gap if o is new input, and has the rows of a file that the same listing has lost.
// Equal files below different key=value directories have different rows.
func (s *scanner) reportRenamed(ctx context.Context, o object, former string) {
	_, returned := s.departed[o.id()]
	if returned || s.hasPosition(o) || !slices.Equal(hivepath.Parse(o.name), hivepath.Parse(former)) {
		return
	}
	reason := fmt.Sprintf("%s seems to be %s under a new name, and is read again; %s", o.name, former, fileroot.RewrittenGap)
	s.notify(ctx, func(b *sdk.Batch) { b.Gap(reason, 0) })
}

// checkHistory reports a gap if the first listing lacks a file that the table has read before.
func (s *scanner) checkHistory(ctx context.Context, listed map[string]bool) {
	if len(s.history) == 0 {
		return
	}
	history, versions := s.history, s.versions
	s.history = nil
	exists := func(p sdk.Partition) bool {
		version, ours := strings.CutPrefix(string(p.Identity), identityPrefix)
		return !ours || versions[version] || p.Number == sdk.Replaceable && listed[p.Name]
	}
	s.notify(ctx, func(b *sdk.Batch) { history.Check(b, exists) })
}

// summarizer is a store that has more to report about a listing than its files.
type summarizer interface {
	summarize(count int, follow bool) func(*sdk.Batch)
}

func (s *scanner) hasPosition(o object) bool {
	f := s.files[o.name]
	return f != nil && f.version == o.version
}

// sendError sends one message error about a file. The error has a partition of its own, because the
// file is tried again and its rows must not count as delivered.
func (s *scanner) sendError(ctx context.Context, name string, err error) {
	s.greatest++
	p := &partition{object{name: name, problem: name + ": " + err.Error()}, s.greatest}
	s.notify(ctx, func(b *sdk.Batch) {
		b.Announce(p.number, "", fmt.Appendf(nil, "error:%d", p.number))
		s.begin(p)
	})
	s.send(ctx, event{piece: piece{position: position{Row: 1, Rows: 1, Last: true, Number: p.number}, fault: p.problem}})
	s.notify(ctx, func(b *sdk.Batch) { b.CaughtUp(p.number) })
	s.retire(ctx, p.number)
}

// admit returns the progress of a listed file if it has rows to read.
func (s *scanner) admit(ctx context.Context, o object) *progress {
	if len(o.name) > maxName {
		o.problem = fmt.Sprintf("its name is longer than %d bytes", maxName)
	}
	f := s.files[o.name]
	if o.archived && f.next != ended { // list yields it only if it has a position
		o.problem = bucket.ErrArchived.Error()
	}
	switch {
	case o.problem != "":
		s.report(ctx, o.name, o.problem)
		if f != nil {
			s.catchUp(ctx, f)
		}
		return nil
	case f != nil && f.version == o.version && f.withheld:
		if f.backoff.Skip() {
			return nil
		}
		return f // it stays listed as unread until it can be opened
	case f != nil && f.version == o.version && f.done:
		if f.next == ended {
			s.report(ctx, o.name, "")
		}
		s.catchUp(ctx, f)
		return nil
	case f != nil && f.version == o.version:
		f.partition = &partition{o, f.number} // a stored partition has no size
	default:
		if f != nil && f.next == ended {
			s.notify(ctx, func(b *sdk.Batch) { b.Gap(o.name+" was replaced; "+fileroot.RewrittenGap, 0) })
		}
		if f != nil {
			s.forget(ctx, f)
		}
		s.greatest++
		f = &progress{partition: &partition{o, s.greatest}}
		s.files[o.name] = f
		number := f.number
		s.notify(ctx, func(b *sdk.Batch) { b.Announce(number, o.name, []byte(identityPrefix+o.version)) })
		if s.resumeReturned(ctx, f) {
			return s.admit(ctx, o)
		}
	}
	s.report(ctx, o.name, "")
	return f
}

// ended is the progress of a file that was read to its end.
const ended = -1

func (s *scanner) catchUp(ctx context.Context, f *progress) {
	if number := f.number; !f.caughtUp {
		f.caughtUp = true
		s.notify(ctx, func(b *sdk.Batch) { b.CaughtUp(number) })
	}
}

func (s *scanner) forget(ctx context.Context, f *progress) {
	delete(s.files, f.name)
	// A file that was renamed is read again, and one that failed at its start has been reported.
	if (f.next > 0 || f.next == 0 && !f.done) && !s.versions[f.version] {
		reason := fmt.Sprintf("%s was removed or replaced before its end; %d of its rows were read", f.name, f.next)
		s.notify(ctx, func(b *sdk.Batch) { b.Gap(reason, 0) })
	}
	s.retire(ctx, f.number)
}

// reportAbsent names each field that a file cannot supply, the first time that happens.
func (s *scanner) reportAbsent(ctx context.Context, c *cutter) {
	for i, column := range c.reader.columns {
		field := s.layout.Schema.Field(i).Name
		if column.absent == "" || s.absent[field] {
			continue
		}
		s.absent[field] = true
		s.notify(ctx, func(b *sdk.Batch) {
			b.UnreadHarmless("field "+field, fmt.Sprintf("it is null in the rows of %s: %s", c.object.name, column.absent))
		})
	}
}

func (s *scanner) read(ctx context.Context, f *progress) error {
	p := f.partition
	c, err := newCutter(ctx, s.store, p, s.layout, s.limits)
	if err != nil {
		return err
	}
	defer c.close()
	s.report(ctx, f.name, "")
	s.reportAbsent(ctx, c)
	f.caughtUp = false
	s.notify(ctx, func(*sdk.Batch) { s.begin(p) })
	for ctx.Err() == nil {
		pieces, err := c.cut(f.next, false)
		if err == io.EOF {
			f.next = ended
			break
		} else if err != nil {
			return err
		}
		for _, piece := range pieces {
			s.send(ctx, event{piece: piece})
			f.last, f.next = piece.position, piece.end()
		}
	}
	return nil
}
