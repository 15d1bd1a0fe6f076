// SPDX-License-Identifier: Apache-2.0

package loss

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Limits on the size of a Balance. The results of stored commands depend on them.
const (
	// bucketBits is how many leading bits of a digest select its Bucket.
	bucketBits = 8
	// maxStreams and maxPages bound the rows that are recognized when they are redelivered. They are
	// exceeded only if acknowledgements are stalled for long. The oldest rows are then forgotten.
	maxStreams = 1024
	maxPages   = 1 << 14
	pageRows   = 64
)

// FailedRow is a weighted row that an operator of a view has skipped.
type FailedRow struct {
	// Sequence identifies the row within its stream. A redelivered row has the same one.
	Sequence uint64
	// Digest is a hash of the values, so it is the same for a row and its retraction.
	Digest uint64
	// Weight is the number of copies. It is negative for a retraction.
	Weight int64
}

// FailedRows lists rows of one stream that have failed for the same cause.
type FailedRows struct {
	// Stream identifies the sender of the rows together with the place where they failed. It is zero
	// if redeliveries cannot be recognized.
	Stream uint64
	// Floor is the sequence below which all failed rows of the stream have been counted.
	Floor uint64
	// Cause is shown to users. It must not contain a value of a row.
	Cause string
	Rows  []FailedRow
}

// Balance sums the weights of the rows that an updating view has skipped.
//
// When a bad row is deleted or updated, its retraction fails as its insertion did, and the two cancel.
// A positive sum is therefore the number of rows that the view lacks now. A negative sum means that a
// retraction has failed although its insertion was applied, so that the view keeps a row too many.
//
// The zero value is empty. The slices of a Balance are never modified. Its JSON is part of backups.
type Balance struct {
	// Buckets is sorted by Index, and has no bucket whose rows all cancel.
	Buckets []Bucket `json:"buckets,omitempty"`
	// Streams is sorted by last use.
	Streams []CountedStream `json:"streams,omitempty"`
	// Corrected counts the skipped rows that were retracted later, and CorrectedAt is the revision of
	// the last of those retractions. A reader that only appends still lacks these rows.
	Corrected   Tally          `json:"corrected,omitzero"`
	CorrectedAt ident.Revision `json:"-"`
	// NextEpoch is that of the last Update. It means nothing to a restored view.
	NextEpoch uint64 `json:"-"`
}

// RowSum summarizes a multiset of rows in constant space. It is zero if they all cancel, and
// otherwise only with a probability of about 2^-64.
type RowSum struct {
	Weight int64 `json:"weight"`
	// Checksum is the sum of digest times weight, modulo 2^64.
	Checksum uint64 `json:"checksum"`
}

func (s *RowSum) add(digest uint64, weight int64) {
	s.Weight += weight
	s.Checksum += digest * uint64(weight)
}

// hasOnly reports whether s consists of one or more copies of the row with the given digest.
func (s RowSum) hasOnly(digest uint64) bool {
	return s.Weight > 0 && s.Checksum == digest*uint64(s.Weight)
}

// Bucket has the skipped rows whose digests start with the same bits. A single sum would do to decide
// whether a view is complete. Buckets keep the causes of different rows apart, and tell the retraction
// of an accepted row from that of another.
type Bucket struct {
	Index uint8 `json:"index"`
	// Open has the rows that mark the view. Accepted has those that the user has acknowledged, or has
	// told the view to ignore or collect.
	Open     RowSum `json:"open,omitzero"`
	Accepted RowSum `json:"accepted,omitzero"`
	// Unpublished is the weight that Open has gained under Balance.NextEpoch.
	Unpublished int64 `json:"-"`
	// Cause and SinceNS describe the first row of Open.
	Cause   string `json:"cause,omitempty"`
	SinceNS int64  `json:"since_ns,omitempty"`
}

// add counts one row. expected is Update.Expected.
func (b *Bucket) add(row FailedRow, expected bool) {
	// A retraction cancels an open row only if it is certain to be that of an open row. Otherwise
	// deleting an acknowledged row could clear the mark of a newer one.
	var accepted int64
	switch {
	case row.Weight > 0 && expected:
		accepted = max(0, row.Weight+min(b.Open.Weight, 0)) // the rest cancels an earlier retraction
	case row.Weight < 0 && !b.Open.hasOnly(row.Digest):
		accepted = max(row.Weight, -b.Accepted.Weight)
	}
	b.Accepted.add(row.Digest, accepted)
	b.Open.add(row.Digest, row.Weight-accepted)

	// A checksum without weight is left by retractions that belonged to Open after all.
	if b.Accepted.Weight == 0 {
		b.Open.Checksum += b.Accepted.Checksum
		b.Accepted.Checksum = 0
	}
}

func (b Bucket) tally() Tally {
	t := Tally{SkippedRows: uint64(b.Open.Weight), Cause: b.Cause, SinceNS: b.SinceNS}
	if b.Open.Weight <= 0 && b.Open != (RowSum{}) {
		t.SkippedRows = uint64(max(-b.Open.Weight, 1))
		t.Cause = "the view may keep a row that was deleted or updated, because its retraction failed: " + b.Cause
	}
	return t
}

// CountedStream remembers which rows of a stream a Balance has counted.
type CountedStream struct {
	Stream uint64 `json:"stream"`
	Floor  uint64 `json:"floor"`
	// Pages has the counted rows from Floor on, in ascending order.
	Pages []CountedPage `json:"pages,omitempty"`
}

// CountedPage has bit i set if the row with the sequence 64*Number + i was counted.
type CountedPage struct {
	Number uint64 `json:"number"`
	Bits   uint64 `json:"bits"`
}

// insert records a row and reports whether it is new. s must own its pages.
func (s *CountedStream) insert(sequence uint64) bool {
	if sequence < s.Floor {
		return false
	}
	number, bit := sequence/pageRows, uint64(1)<<(sequence%pageRows)
	at, found := slices.BinarySearchFunc(s.Pages, number, func(p CountedPage, number uint64) int {
		return cmp.Compare(p.Number, number)
	})
	if !found {
		s.Pages = slices.Insert(s.Pages, at, CountedPage{Number: number})
	}
	isNew := s.Pages[at].Bits&bit == 0
	s.Pages[at].Bits |= bit
	return isNew
}

// raise raises the floor, and drops the pages below it and those beyond maxPages.
func (s *CountedStream) raise(floor uint64) {
	s.Floor = max(s.Floor, floor)
	s.Pages = slices.DeleteFunc(s.Pages, func(p CountedPage) bool { return p.Number < s.Floor/pageRows })
	s.Pages = s.Pages[max(0, len(s.Pages)-maxPages):]
	if len(s.Pages) == 0 {
		s.Pages = nil
	}
}

// IsZero reports whether the balance has never counted a row.
func (b Balance) IsZero() bool {
	return len(b.Buckets) == 0 && len(b.Streams) == 0 && b.Corrected.Count() == 0
}

// Total returns the rows that mark the view, with the cause of the oldest.
func (b Balance) Total() (total Tally) {
	for _, bucket := range b.Buckets {
		t := bucket.tally()
		if t.SinceNS < total.SinceNS {
			total = t.Plus(total)
		} else {
			total = total.Plus(t)
		}
	}
	return total
}

// apply returns the balance after an AddWeights update at a time in Unix nanoseconds.
func (b Balance) apply(u Update, nowNS int64) Balance {
	var buckets [1 << bucketBits]Bucket
	for _, bucket := range b.Buckets {
		buckets[bucket.Index] = bucket
	}
	before := buckets

	// Insertions come first, so that a retraction in the same update finds its row.
	var fresh []FailedRows
	b.Streams, fresh = withoutRedelivered(b.Streams, u.Failed)
	for _, retractions := range [...]bool{false, true} {
		for _, failed := range fresh {
			for _, row := range failed.Rows {
				if (row.Weight < 0) != retractions {
					continue
				}
				bucket := &buckets[row.Digest>>(64-bucketBits)]
				if bucket.Open == (RowSum{}) {
					bucket.Cause, bucket.SinceNS = failed.Cause, nowNS
				}
				bucket.add(row, u.Expected)
			}
		}
	}

	// Only the net effect counts as a correction. No reader has missed a row that came and went
	// between two epochs of the view, as the intermediate results of a lagging join do.
	sameEpoch := u.NextEpoch != 0 && u.NextEpoch == b.NextEpoch
	b.Buckets, b.NextEpoch = nil, u.NextEpoch
	for i, bucket := range buckets {
		published := max(before[i].Open.Weight, 0)
		if sameEpoch {
			published -= before[i].Unpublished
		}
		bucket.Unpublished = 0
		if u.NextEpoch != 0 {
			bucket.Unpublished = max(bucket.Open.Weight-published, 0)
		}
		corrected := published - max(bucket.Open.Weight, 0)
		if corrected > 0 {
			b.Corrected = b.Corrected.Plus(Tally{
				SkippedRows: uint64(corrected), Cause: before[i].Cause, SinceNS: before[i].SinceNS,
			})
			b.CorrectedAt = u.Revision
		}
		if bucket.Open == (RowSum{}) {
			bucket.Cause, bucket.SinceNS = "", 0
		}
		if bucket.Open != (RowSum{}) || bucket.Accepted != (RowSum{}) {
			bucket.Index = uint8(i)
			b.Buckets = append(b.Buckets, bucket)
		}
	}
	return b
}

// withoutRedelivered returns the rows that the streams have not counted, and a copy of the streams
// that has counted them.
func withoutRedelivered(streams []CountedStream, reported []FailedRows) (_ []CountedStream, fresh []FailedRows) {
	streams = slices.Clone(streams)
	floors := make(map[uint64]uint64) // of the streams whose pages have been copied
	for _, failed := range reported {
		if failed.Stream == 0 {
			fresh = append(fresh, failed)
			continue
		}
		stream := CountedStream{Stream: failed.Stream}
		at := slices.IndexFunc(streams, func(s CountedStream) bool { return s.Stream == failed.Stream })
		if at >= 0 {
			stream = streams[at]
			streams = slices.Delete(streams, at, at+1)
		}
		floor, copied := floors[failed.Stream]
		if !copied {
			stream.Pages = slices.Clone(stream.Pages)
		}
		floors[failed.Stream] = max(floor, failed.Floor)

		var rows []FailedRow
		for _, row := range failed.Rows {
			if row.Sequence >= failed.Floor && stream.insert(row.Sequence) {
				rows = append(rows, row)
			}
		}
		failed.Rows = rows
		fresh = append(fresh, failed)
		streams = append(streams, stream)
	}
	for i := len(streams) - len(floors); i < len(streams); i++ {
		streams[i].raise(floors[streams[i].Stream])
	}
	return streams[max(0, len(streams)-maxStreams):], fresh
}

// Acknowledged returns the balance without losses. It still expects the retractions of the rows that
// were skipped so far, so that they do not mark the view again.
func (b Balance) Acknowledged() Balance {
	next := Balance{Streams: b.Streams}
	for _, bucket := range b.Buckets {
		accepted := bucket.Accepted
		if bucket.Open.Weight > 0 {
			accepted.Weight += bucket.Open.Weight
			accepted.Checksum += bucket.Open.Checksum
		}
		if accepted.Weight > 0 {
			next.Buckets = append(next.Buckets, Bucket{Index: bucket.Index, Accepted: accepted})
		}
	}
	return next
}
