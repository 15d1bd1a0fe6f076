// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// departedPrefix begins the identity of a departure. Release 0.6 discards such a partition.
	departedPrefix = "departed:"
	// keepDeparted is how long a departure is kept.
	keepDeparted = 30 * 24 * time.Hour
)

// fileID is a hash of the name and version of a file.
type fileID [16]byte

func (o object) id() fileID { return xxh3.HashString128(o.name + "\x00" + o.version).Bytes() }

// departure keeps the position of a file that is no longer listed, so that its rows are not delivered again
// if it returns. That happens when one of several directories is unmounted for a while, for example, or when
// an edit of the glob is undone. A file that is written later is new, even if it has the same name and content.
//
// The host stores it in the identity of a partition without a name. That partition replaces the file's own
// once all rows of the file are acknowledged. A file that returns gets a new partition, and a row that has
// only the kept position. Once that row is acknowledged, the departure is retired. Until then the host has
// both partitions, and restoreDepartures chooses one.
type departure struct {
	departureRecord
	number uint32
	// successorOf is the partition of the file when it left, or 0 if that was before Open.
	successorOf uint32
}

// departureRecord is the stored form of a departure.
type departureRecord struct {
	File  fileID
	Since int64 // in Unix nanoseconds
	At    position
}

func (r departureRecord) identity() []byte {
	b, _ := binary.Append([]byte(departedPrefix), binary.LittleEndian, r) // the type has a fixed size
	return b
}

func parseDeparture(p sdk.Partition) (d departure, ok bool) {
	record, ok := bytes.CutPrefix(p.Identity, []byte(departedPrefix))
	if !ok {
		return d, false
	}
	_, err := binary.Decode(record, binary.LittleEndian, &d.departureRecord)
	d.number = p.Number
	return d, err == nil
}

// restoreDepartures takes over the stored departures, and returns the partitions that still apply. If a file
// has both a departure and a partition of its own, the latter stays only if it has a position.
func (s *scanner) restoreDepartures(stored []sdk.Partition) []sdk.Partition {
	for _, p := range stored {
		if d, ok := parseDeparture(p); ok {
			s.departed[d.File] = d
		}
	}
	stored = slices.DeleteFunc(slices.Clone(stored), func(p sdk.Partition) bool {
		version, ours := bytes.CutPrefix(p.Identity, []byte(identityPrefix))
		id := object{name: p.Name, version: string(version)}.id()
		if ours && len(p.Position) > 0 {
			delete(s.departed, id)
		}
		_, departed := s.departed[id]
		return ours && departed
	})
	return slices.DeleteFunc(stored, func(p sdk.Partition) bool {
		d, ok := parseDeparture(p)
		return ok && s.departed[d.File].number != p.Number
	})
}

// keepPosition adds a departure for a file that has delivered rows.
func (s *scanner) keepPosition(ctx context.Context, f *progress) {
	if !f.hasRows() {
		return
	}
	s.greatest++
	d := departure{departureRecord{f.id(), osclock.UTC().NS(), f.last}, s.greatest, f.number}
	s.departed[d.File] = d
	s.notifyAfter(ctx, f.number, func(b *sdk.Batch) { b.Announce(d.number, "", d.identity()) })
}

// resumeReturned moves a file that was just announced to the position of its departure, and reports whether
// it has one. It retires the departure of an earlier file with the same content.
func (s *scanner) resumeReturned(ctx context.Context, f *progress) bool {
	d, ok := s.departed[f.id()]
	if !ok {
		return false
	}
	delete(s.departed, d.File)
	if bucket.WrittenSince(f.modified, d.Since) {
		s.notifyAfter(ctx, d.successorOf, func(b *sdk.Batch) { b.Retire(d.number) })
		return false
	}
	d.At.Number = f.number
	f.resumeAfter(d.At)
	p := f.partition
	s.notify(ctx, func(*sdk.Batch) { s.begin(p) })
	s.send(ctx, event{piece: piece{position: d.At, positionOnly: true}})
	s.notifyAfter(ctx, f.number, func(b *sdk.Batch) { b.Retire(d.number) })
	return true
}

// evictDepartures retires the expired departures, and the oldest ones that would exceed maxFiles together with
// the files that have a position.
func (s *scanner) evictDepartures(ctx context.Context) {
	evict := func(d departure) {
		delete(s.departed, d.File)
		s.notifyAfter(ctx, d.successorOf, func(b *sdk.Batch) { b.Retire(d.number) })
	}
	expiry := osclock.UTC().NS() - int64(keepDeparted)
	for _, d := range s.departed {
		if d.Since < expiry {
			evict(d)
		}
	}
	excess := min(len(s.departed)+len(s.files)-maxFiles, len(s.departed))
	if excess <= 0 {
		return
	}
	byAge := func(a, b departure) int { return cmp.Compare(a.number, b.number) }
	for _, d := range slices.SortedFunc(maps.Values(s.departed), byAge)[:excess] {
		evict(d)
	}
}
