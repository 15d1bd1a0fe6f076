// SPDX-License-Identifier: Apache-2.0

package upstream

import "github.com/nervix-go/nervix/host/kernel/ident"

// Lapses is a set of past events that may have made operators count rows of an ingestor twice. It is
// stored with the positions and lasts as long as they do.
type Lapses uint8

const (
	// Changed means that the source may have delivered rows again under new origins, or has lost some.
	Changed Lapses = 1 << iota
	// Unnumbered means that rows had no origins although the source numbers its records.
	Unnumbered
	// Gap accompanies Changed if the source has reported lost input.
	Gap

	allLapses = Changed | Unnumbered | Gap
)

// Lapses returns the lapses of the source, including those that are not durable yet.
func (s *Source) Lapses() Lapses { return Lapses(s.lapses.Load()) }

// lapsePending reports whether rows have had no origins and that is not durable yet.
func (s *Source) lapsePending() bool {
	return s.Lapses()&^Lapses(s.durableLapses.Load())&Unnumbered != 0
}

// StoredLapses returns the lapses in an ingestor's stored records.
func StoredLapses(stored map[uint32][]byte) (all Lapses, err error) {
	for _, number := range [...]uint32{0, Overall} {
		if b, ok := stored[number]; ok {
			r, err := decodeRecord(b)
			if err != nil {
				return 0, err
			}
			all |= r.lapses
		}
	}
	return all, nil
}

// note records a lapse. The reader's next write includes it, so it is durable before any row of a
// new stream is processed. Rows without origins do not wait for that write, but operators' commits do.
func (r *Reader) note(l Lapses) {
	if Lapses(r.source.lapses.Or(uint32(l)))&l == 0 {
		r.overall = true
	}
}

// NoteGap records that the source has lost input.
func (r *Reader) NoteGap() {
	r.update(func(*Source) {
		r.note(Changed)
		r.note(Gap)
	})
}

// LapseUnsaved reports whether the reader has recorded a lapse that no write includes yet.
func (r *Reader) LapseUnsaved() bool { return r.overall }

// noteChanged records that the rows of a partition may count twice, if they may. It returns the number
// of such partitions, which is 0 or 1.
func (r *Reader) noteChanged(changed bool) int {
	if !changed {
		return 0
	}
	r.note(Changed)
	r.overall = true // the stream may have been abandoned
	return 1
}

// ChangedSource returns the name of an ingestor upstream of an operator that has the lapse Changed,
// or "". allReported is false while the lapses of some ingestor are unknown.
func (h *Hub) ChangedSource(operator ident.Ref) (ingestor ident.Name, allReported bool) {
	s := h.current()
	allReported = s.ByOperator.At(operator) != nil
	for _, above := range s.expirySources.At(operator) {
		answer, _ := h.Remote(above.task)
		if source := s.sources[above.task]; source != nil {
			_, _, answer.Loaded = source.floor(0)
			answer.Lapses = source.Lapses()
		}
		if answer.Lapses&Changed != 0 {
			ingestor = above.task.Name
		}
		allReported = allReported && answer.Loaded
	}
	return ingestor, allReported
}
