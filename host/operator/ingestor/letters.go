// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A record that has a dead letter is delivered only through that letter. So an ingestor with replayable letters
//
//   - drops all rows of a record if one of them fails,
//   - fails a record that has a letter even if it could decode it now, which makes the letter store send
//     the rows to this ingestor's relay at a replay, and
//   - decodes the corrected payload in place of a record whose letter was replayed before it was opened.

// maxRecentLetters is the number of its own letters that an instance at least remembers for redeliveries.
const maxRecentLetters = 1 << 17

// KnownLetter identifies a record that must not be decoded as it is. Sequence and the digests are as in
// runtime.Letter.
type KnownLetter struct {
	Sequence   int64 `json:"s"`
	Digest     int64 `json:"d"`
	FileDigest int64 `json:"f,omitempty"`
	// Correction is nil unless the letter has been replayed.
	Correction *Correction `json:"c,omitempty"`
}

// Correction is a payload as a source would deliver it, without the prefix of a schema registry.
type Correction struct{ Payload, Layout []byte }

// groupLetters is what a group needs for dead letters.
type groupLetters struct {
	// known is sorted by sequence, and shared by the instances.
	known []KnownLetter
	// recent has the digests of the letters since then by their sequence, in two generations.
	recent [2]map[int64][]int64

	// source is the batch of the current group without corrections.
	source arrow.RecordBatch
	// failed counts the failures of each of its rows, and held has the outputs that wait for its end.
	failed map[int]int
	held   []output
}

func hasLetters(plan *model.Ingestor) bool { return len(plan.LetterRelays()) > 0 }

func (g *group) replayable() bool { return g.i.plan.Routes[0].Policy.Letters.Replayable() }

// loadLetters must succeed before the source is opened.
func (in *Ingestor) loadLetters(ctx context.Context) error {
	if in.config.Letters == nil {
		return nil
	}
	known, err := in.config.Letters(ctx)
	if err != nil {
		return fault.New(fault.NodeFailed, "ingestor.Start", in.config.Plan.Ref, "its dead letters cannot be read", err)
	}
	slices.SortFunc(known, func(a, b KnownLetter) int { return cmp.Compare(a.Sequence, b.Sequence) })
	for _, i := range in.instances {
		i.onLane(func(*lanes.Lane) { i.group.letters.known = known })
	}
	return nil
}

// decodeWithLetters is decode under the rules above.
func (g *group) decodeWithLetters(l *lanes.Lane) (filtered int, err error) {
	state := &g.letters
	clear(state.failed)
	state.source = g.batch
	defer func() { state.source = nil }()
	if !g.replayable() {
		return g.decode(l)
	}
	if corrections := g.divertKnown(l); len(corrections) > 0 {
		g.applyCorrections(corrections)
		defer g.batch.Release()
	}
	filtered, err = g.decode(l)
	for _, out := range state.held {
		if len(state.failed) > 0 {
			out.piece.Rows = out.withoutSources(state.failed)
		}
		g.sendOutput(l, out)
	}
	clear(state.held)
	state.held = state.held[:0]
	return filtered, err
}

// hold keeps an output until no more rows of its records can fail.
func (s *groupLetters) hold(out output) {
	out.sources, out.stamps = slices.Clone(out.sources), slices.Clone(out.stamps)
	s.held = append(s.held, out)
}

// withoutSources returns the rows of an output that come from other rows of the source batch. It is not nil.
func (o *output) withoutSources(failed map[int]int) []uint32 {
	kept := make([]uint32, 0, o.piece.Len())
	for n := range o.piece.Len() {
		if row := o.row(n); failed[int(o.sources[row])] == 0 {
			kept = append(kept, row)
		}
	}
	return kept
}

// divertKnown fails the records of the group that have a letter without a correction, and returns the
// corrections of the others by row.
func (g *group) divertKnown(l *lanes.Lane) map[int]*Correction {
	sequences := g.numbers(g.i.tracking.status.Sequence)
	if sequences == nil || len(g.letters.known) == 0 && g.letters.recent[0] == nil {
		return nil
	}
	corrections := map[int]*Correction{}
	var failures []runtime.Failure
	for row := g.first; row < g.first+len(g.tokens); row++ {
		switch correction, known := g.findLetter(row, sequences.Value(row)); {
		case correction != nil:
			corrections[row] = correction
		case known:
			failures = append(failures, g.failure(row, g.place(row), "the record has failed before", "", "letter"))
		}
	}
	if len(failures) > 0 {
		g.report(l, failures, runtime.Source{Now: g.now}, nil, nil)
		g.good = slices.DeleteFunc(g.good, func(row int32) bool { return g.letters.failed[int(row)] > 0 })
	}
	return corrections
}

// findLetter looks up a row of the source batch. Only a record at the sequence of some letter is hashed.
func (g *group) findLetter(row int, sequence int64) (_ *Correction, found bool) {
	for _, recent := range g.letters.recent {
		if digests := recent[sequence]; digests != nil && slices.Contains(digests, g.identify(row).Digest) {
			return nil, true
		}
	}
	known := g.letters.known
	at, _ := slices.BinarySearchFunc(known, sequence, func(k KnownLetter, s int64) int { return cmp.Compare(k.Sequence, s) })
	if at == len(known) || known[at].Sequence != sequence {
		return nil, false
	}
	record := g.identify(row)
	for ; at < len(known) && known[at].Sequence == sequence; at++ {
		if known[at].Digest == record.Digest || record.FileDigest != 0 && known[at].FileDigest == record.FileDigest {
			return known[at].Correction, true
		}
	}
	return nil, false
}

// applyCorrections replaces g.batch with a corrected copy, which the caller must release. Only the rows of
// the group are copied.
func (g *group) applyCorrections(corrections map[int]*Correction) {
	payloads := array.NewBinaryBuilder(g.i.config.Alloc, arrow.BinaryTypes.Binary)
	defer payloads.Release()
	reasons := array.NewStringBuilder(g.i.config.Alloc)
	defer reasons.Release()
	faulty := g.batch.Column(connector.SourceError).(*array.String)
	var layouts layoutRuns
	for row := range int(g.batch.NumRows()) {
		correction := corrections[row]
		switch {
		case correction != nil:
			payloads.Append(correction.Payload)
			layouts.add(row, correction.Layout)
			g.good = append(g.good, int32(row))
		case row < g.first || row >= g.first+len(g.tokens):
			payloads.AppendEmptyValue()
		default:
			payloads.Append(g.payloads().Value(row))
			layouts.add(row, g.layouts.at(row))
		}
		if correction == nil && faulty.IsValid(row) {
			reasons.Append(faulty.Value(row))
		} else {
			reasons.AppendNull()
		}
	}
	slices.Sort(g.good)
	g.good = slices.Compact(g.good)

	columns := slices.Clone(g.batch.Columns())
	columns[connector.SourcePayload], columns[connector.SourceError] = payloads.NewArray(), reasons.NewArray()
	g.batch = array.NewRecordBatch(g.batch.Schema(), columns, g.batch.NumRows())
	g.layouts, g.ahead = layouts, nil
	columns[connector.SourcePayload].Release()
	columns[connector.SourceError].Release()
}

// numbers returns an integer column of the metadata, or nil.
func (g *group) numbers(name string) (column *array.Int64) {
	if c := g.i.column(name); c >= 0 {
		column, _ = g.batch.Column(c).(*array.Int64)
	}
	return column
}

// valuePrefix returns the bytes that the source has removed from the start of a record.
func (g *group) valuePrefix(row int) []byte {
	if c := g.i.column(descriptor.ValuePrefix); c >= 0 {
		if prefixes, ok := g.batch.Column(c).(*array.Binary); ok && prefixes.IsValid(row) {
			return prefixes.Value(row)
		}
	}
	return nil
}

// identify returns the letter for a row of the source batch, without its reason and context.
func (g *group) identify(row int) *runtime.Letter {
	letter := &runtime.Letter{Sequence: runtime.NoSequence}
	if !g.i.plan.Codec.Columnar {
		payload := g.letters.source.Column(connector.SourcePayload).(*array.Binary).Value(row)
		letter.Payload = append(append([]byte{}, g.valuePrefix(row)...), payload...)
	}
	sequences := g.numbers(g.i.tracking.status.Sequence)
	if sequences == nil || sequences.IsNull(row) {
		return letter
	}
	letter.Sequence = sequences.Value(row)
	place := letter.Sequence
	if lines := g.numbers(g.i.plan.Source.Traits.LineColumn); lines != nil && lines.IsValid(row) {
		place = lines.Value(row)
	}
	letter.ID = fmt.Sprintf("%s:%d", cmp.Or(g.partition(row), g.i.plan.Source.Options["path"], g.i.plan.Source.Kind), place)
	letter.Digest = int64(xxh3.HashSeed(letter.Payload, xxh3.HashStringSeed(letter.ID, uint64(letter.Sequence))))
	if file := g.fileID(row); file != nil {
		letter.FileDigest = int64(xxh3.HashSeed(letter.Payload, xxh3.HashSeed(file, uint64(letter.Sequence))))
	}
	return letter
}

// fileID returns the inode and creation time of the file in which a glob has found a record, or nil if they are
// unknown. An inode alone is soon reused. The offsets are those of the FILE connector's stored identities.
func (g *group) fileID(row int) []byte {
	const inodeStart, inodeEnd, birthStart, birthEnd = 8, 16, 52, 60
	if !g.i.partitions.active || !g.i.plan.Source.Traits.SharesFiles || g.i.plan.Codec.Columnar {
		return nil
	}
	position := g.batch.Column(connector.SourcePosition).(*array.Binary).Value(row)
	identity := g.i.partitions.all[connector.PartitionOf(position)].Identity
	if len(identity) < birthEnd || binary.LittleEndian.Uint64(identity[birthStart:]) == 0 {
		return nil
	}
	return slices.Concat(identity[inodeStart:inodeEnd], identity[birthStart:birthEnd])
}

// attachLetters returns the failures that need a letter, with Failure.Letter set. Those are the first of each
// record, and all rows of a columnar source. rows is as for report.
func (g *group) attachLetters(failures []runtime.Failure, rows []int32) (kept []runtime.Failure) {
	state := &g.letters
	if state.failed == nil {
		state.failed = make(map[int]int)
	}
	redelivered := slices.ContainsFunc(failures, runtime.Failure.Transient)
	for _, f := range failures {
		row := int(f.Row)
		if rows != nil {
			row = int(rows[f.Row])
		}
		state.failed[row]++
		if state.failed[row] > 1 && !g.i.plan.Codec.Columnar && !redelivered {
			continue
		}
		f.Letter = g.identify(row)
		if g.i.plan.Codec.Columnar && f.Letter.ID != "" {
			f.Letter.ID += fmt.Sprintf("/%d", state.failed[row])
		}
		if g.replayable() && !redelivered {
			f.Letter.Context = g.contextOf(row).Append(nil)
			state.remember(f.Letter)
		}
		kept = append(kept, f)
	}
	return kept
}

func (s *groupLetters) remember(letter *runtime.Letter) {
	if letter.Sequence == runtime.NoSequence {
		return
	}
	if s.recent[0] == nil || len(s.recent[0]) == maxRecentLetters {
		s.recent = [2]map[int64][]int64{{}, s.recent[0]}
	}
	s.recent[0][letter.Sequence] = append(s.recent[0][letter.Sequence], letter.Digest)
}
