// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"math"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	fb "github.com/nervix-go/nervix/host/wire/gen/controlfb"
)

func packFailedRows(failed loss.FailedRows) *fb.LossRowsT {
	w := &fb.LossRowsT{Cause: failed.Cause, Stream: failed.Stream, Floor: failed.Floor}
	for _, row := range failed.Rows {
		w.Sequences = append(w.Sequences, row.Sequence)
		w.Digests = append(w.Digests, row.Digest)
		w.Weights = append(w.Weights, row.Weight)
	}
	return w
}

func (r *reader) failedRows(w *fb.LossRowsT) loss.FailedRows {
	failed := loss.FailedRows{Cause: w.Cause, Stream: w.Stream, Floor: w.Floor}
	if len(w.Digests) != len(w.Sequences) || len(w.Weights) != len(w.Sequences) {
		r.fail("failed rows whose lists differ in length")
		return failed
	}
	for i, sequence := range w.Sequences {
		failed.Rows = append(failed.Rows, loss.FailedRow{Sequence: sequence, Digest: w.Digests[i], Weight: w.Weights[i]})
	}
	return failed
}

// packBalance returns nil for an empty balance, so that earlier releases can read its mark.
func packBalance(b loss.Balance) *fb.LossBalanceT {
	if b.IsZero() {
		return nil
	}
	buckets := append([]*fb.LossBucketT{}, each(b.Buckets, packBucket)...) // a required list must not be nil
	return &fb.LossBalanceT{
		Buckets: buckets, Streams: each(b.Streams, packCountedStream),
		Corrected: packTally(b.Corrected), CorrectedAt: uint64(b.CorrectedAt), NextEpoch: b.NextEpoch,
	}
}

func (r *reader) balance(w *fb.LossBalanceT) loss.Balance {
	if w == nil {
		return loss.Balance{}
	}
	return loss.Balance{
		Buckets: each(w.Buckets, r.bucket), Streams: each(w.Streams, r.countedStream),
		Corrected: unpackTally(w.Corrected), CorrectedAt: ident.Revision(w.CorrectedAt), NextEpoch: w.NextEpoch,
	}
}

func packBucket(b loss.Bucket) *fb.LossBucketT {
	return &fb.LossBucketT{
		Number: uint32(b.Index) + 1, Cause: b.Cause, SinceNs: b.SinceNS, Unpublished: b.Unpublished,
		OpenWeight: b.Open.Weight, OpenChecksum: b.Open.Checksum,
		AcceptedWeight: b.Accepted.Weight, AcceptedChecksum: b.Accepted.Checksum,
	}
}

func (r *reader) bucket(w *fb.LossBucketT) loss.Bucket {
	if w.Number-1 > math.MaxUint8 {
		r.fail("a bucket of failed rows whose number is too large")
	}
	return loss.Bucket{
		Index: uint8(w.Number - 1), Cause: w.Cause, SinceNS: w.SinceNs, Unpublished: w.Unpublished,
		Open:     loss.RowSum{Weight: w.OpenWeight, Checksum: w.OpenChecksum},
		Accepted: loss.RowSum{Weight: w.AcceptedWeight, Checksum: w.AcceptedChecksum},
	}
}

func packCountedStream(s loss.CountedStream) *fb.LossStreamT {
	w := &fb.LossStreamT{PageNumbers: []uint64{}, Stream: s.Stream, Floor: s.Floor}
	for _, page := range s.Pages {
		w.PageNumbers = append(w.PageNumbers, page.Number)
		w.PageBits = append(w.PageBits, page.Bits)
	}
	return w
}

func (r *reader) countedStream(w *fb.LossStreamT) loss.CountedStream {
	s := loss.CountedStream{Stream: w.Stream, Floor: w.Floor}
	if len(w.PageBits) != len(w.PageNumbers) {
		r.fail("counted rows whose lists differ in length")
		return s
	}
	for i, number := range w.PageNumbers {
		s.Pages = append(s.Pages, loss.CountedPage{Number: number, Bits: w.PageBits[i]})
	}
	return s
}
