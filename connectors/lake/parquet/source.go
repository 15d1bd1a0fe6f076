// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// identityPrefix marks the partitions of this connector. An ingestor whose codec was changed may have
// others.
const identityPrefix = "parquet:"

// The metadata columns.
const (
	metaName = iota
	metaOffset
)

// unbounded is the window of an ingestor that names none.
const unbounded = 1 << 16

// source delivers the pieces of a scanner. The host's window counts payloads, so the source itself
// keeps the number of unacknowledged rows within it.
type source struct {
	open    openStore
	store   store
	scanner *scanner
	ctx     context.Context // ends with Close
	stop    context.CancelFunc
	running sync.WaitGroup

	window   int64
	inFlight []delivery // in order
	rows     int64      // of inFlight
	waiting  []event    // taken from the scanner, and not applied yet
	current  *partition
	again    *cutter // of the last redelivery

	postponed []postponedNotice
}

// postponedNotice waits until a partition has no rows in flight.
type postponedNotice struct {
	partition uint32
	notice    func(*sdk.Batch)
}

type delivery struct {
	position
	file   *partition
	weight int
	// positionOnly is that of the piece.
	positionOnly bool
}

// Open implements sdk.Source.
func (s *source) Open(ctx context.Context, r sdk.SourceRequest) (opened sdk.SourceOpened, err error) {
	// `connector verify` has no codec. Its records are the values of one column.
	layout := arrowcodec.Layout{Schema: arrow.NewSchema([]arrow.Field{{Name: "payload", Type: arrow.BinaryTypes.String}}, nil)}
	if len(r.Format.Layout) > 0 {
		if layout, err = arrowcodec.ParseLayout(r.Format.Layout); err != nil {
			return opened, sdk.Definitive(fmt.Errorf("the codec is not FROM PARQUET: %w", err))
		}
	}
	if s.store, err = s.open(ctx, r.Client, r.Options, r.Environment, ""); err != nil {
		return opened, err
	}
	s.window = cmp.Or(r.Window, unbounded)
	s.scanner = &scanner{
		store: s.store, layout: layout, limits: limitsOf(s.window, r.Environment.MaxPayload),
		follow: r.Options[descriptor.Follow] == "true", events: make(chan []event, 2),
		begin: func(p *partition) { s.current = p }, postpone: s.postpone, departed: map[fileID]departure{},
		files: map[string]*progress{}, unread: map[string]string{}, absent: map[string]bool{}, history: r.History,
	}
	s.scanner.ordered = r.Ordered && s.scanner.follow
	opened.Partitioned = true
	for _, p := range r.Partitions {
		s.scanner.greatest = max(s.scanner.greatest, p.Number)
	}
	for _, p := range s.scanner.restoreDepartures(r.Partitions) {
		if _, ok := parseDeparture(p); ok {
			opened.Partitions = append(opened.Partitions, p)
		}
		version, ours := strings.CutPrefix(string(p.Identity), identityPrefix)
		if !ours {
			continue
		}
		f := &progress{partition: &partition{object{name: p.Name, version: version}, p.Number}}
		if at, ok := parsePosition(p.Position); ok {
			f.resumeAfter(at)
		}
		if replaced := s.scanner.files[p.Name]; replaced != nil {
			s.postpone(postponedNotice{replaced.number, func(b *sdk.Batch) { b.Retire(replaced.number) }})
		}
		s.scanner.files[p.Name], opened.Partitions = f, append(opened.Partitions, p)
	}
	if d, ok := s.store.(*directory); ok && !s.scanner.follow && len(opened.Partitions) == 0 {
		if err := d.requireMatch(); err != nil {
			return opened, err
		}
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.running.Go(func() { s.scanner.run(s.ctx) })
	return opened, nil
}

// Read implements sdk.Source.
func (s *source) Read(ctx context.Context, b *sdk.Batch) error {
	defer s.sendPostponed(b)
	for applied := s.sendPostponed(b); !b.Full(); applied = true {
		if len(s.waiting) == 0 {
			if applied && len(s.scanner.events) == 0 {
				return nil
			}
			select {
			case s.waiting = <-s.scanner.events:
			case <-ctx.Done():
				return nil
			}
		}
		switch e := &s.waiting[0]; {
		case e.err != nil:
			return e.err
		case e.notice != nil:
			e.notice(b)
		case s.rows+int64(min(e.piece.weight, codec.GroupRows)) <= s.window: // a packed piece may exceed it
			s.inFlight = append(s.inFlight, delivery{e.piece.position, s.current, e.piece.weight, e.piece.positionOnly})
			s.rows += int64(e.piece.weight)
			s.append(b, e.piece, s.current)
		case applied:
			return nil
		default:
			<-ctx.Done() // an acknowledgement ends it
			return nil
		}
		s.waiting = s.waiting[1:]
	}
	return nil
}

func (s *source) postpone(n postponedNotice) { s.postponed = append(s.postponed, n) }

// sendPostponed adds the postponed notices that are due to b, in order, and reports whether there were any.
func (s *source) sendPostponed(b *sdk.Batch) bool {
	before := len(s.postponed)
	s.postponed = slices.DeleteFunc(s.postponed, func(n postponedNotice) bool {
		busy := slices.ContainsFunc(s.inFlight, func(d delivery) bool { return d.Number == n.partition })
		if !busy {
			n.notice(b)
		}
		return !busy
	})
	return len(s.postponed) < before
}

func (s *source) append(b *sdk.Batch, p piece, file *partition) {
	if p.positionOnly {
		b.Progress(p.encode())
		return
	}
	if p.message == nil {
		b.AppendError(p.encode(), p.fault)
	} else {
		b.Append(*p.message, p.encode())
		messages.Put(p.message)
	}
	if b.Wants(metaName) {
		b.SetBytes(metaName, []byte(s.store.locate(file.name)))
	}
	b.SetInt64(metaOffset, p.First)
}

func (s *source) find(encoded []byte) int {
	at, _ := parsePosition(encoded)
	return slices.IndexFunc(s.inFlight, func(d delivery) bool { return d.position == at })
}

// Acknowledge implements sdk.Acknowledger.
func (s *source) Acknowledge(_ context.Context, position []byte) error {
	n := s.find(position) + 1
	for _, d := range s.inFlight[:n] {
		s.rows -= int64(d.weight)
	}
	s.inFlight = s.inFlight[n:]
	return nil
}

// Reject implements sdk.Source. It reads the rows again, so that those in flight need no memory here.
func (s *source) Reject(ctx context.Context, position []byte, b *sdk.Batch) (err error) {
	i := s.find(position)
	if i < 0 {
		return errors.New("the rejected rows are not in flight")
	}
	defer context.AfterFunc(ctx, s.stop)() // ctx ends only if the source is about to be closed
	d := s.inFlight[i]
	if d.positionOnly || d.file.problem != "" { // see departure and sendError
		s.append(b, piece{position: d.position, fault: d.file.problem, positionOnly: d.positionOnly}, d.file)
		return nil
	}
	if s.again == nil || s.again.number != d.Number {
		s.again.close()
		if s.again, err = newCutter(s.ctx, s.store, d.file, s.scanner.layout, s.scanner.limits); err != nil {
			return fmt.Errorf("%s: %w", d.file.name, err)
		}
	}
	pieces, err := s.again.cut(d.First, true)
	if err == nil && pieces[0].position != d.position {
		err = errChanged
	}
	if err != nil {
		return fmt.Errorf("%s: %v", d.file.name, err)
	}
	s.append(b, pieces[0], d.file)
	return nil
}

// Close implements sdk.Source.
func (s *source) Close() error {
	if s.stop != nil {
		s.stop()
		s.running.Wait()
	}
	if s.again.close(); s.store == nil {
		return nil
	}
	return s.store.close()
}
