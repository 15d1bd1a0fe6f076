// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// changed returns the numbers of the positions that no longer name the record they were made for.
// A position that cannot be verified counts as changed: rows may then count twice, whereas the
// opposite mistake would skip them.
func (s *source) changed(positions []sdk.Partition, restarted bool) (numbers []uint32) {
	for _, p := range positions {
		at, ok := parsePosition(p.Position)
		if !ok || restarted || at.partition != p.Number || !s.files.contains(p.Identity, at) {
			numbers = append(numbers, p.Number)
		}
	}
	return numbers
}

func (s *single) contains(stored []byte, at position) bool {
	id, known := parseIdentity(stored)
	if !known {
		id = identity{sum: hashOf(nil)}
	}
	ok, _ := id.fits(s.file, at)
	return ok && at.partition == 0
}

// contains uses the identity of the member, because changed content gets another number.
func (p *pattern) contains(_ []byte, at position) bool {
	m := p.numberedMember(at.partition)
	if m == nil { // a parked file delivers nothing until it has been verified against its position
		return slices.ContainsFunc(p.parked, func(m *member) bool {
			return m.last.partition == at.partition && at.end <= m.last.end
		})
	}
	f, info, err := p.open(cmp.Or(m.found.name, m.name))
	if err != nil {
		return false
	}
	defer f.Close()
	if !f.packed() || at.end <= quickToDecode {
		ok, _ := m.id.fits(f, at)
		return ok && !m.overwritten()
	}
	// Decompressing that far could exceed the timeout of Open, so the compressed bytes decide.
	if now := stampOf(info); m.sealed.End >= at.end && m.sealed.Size == now.size && m.sealed.Modified == now.modified {
		return true
	}
	ok, _ := m.unverified.startOf(f)
	return ok && m.unverified.Size > 0
}

// numberedMember returns the member that is a partition, or nil.
func (p *pattern) numberedMember(partition uint32) *member {
	i, ok := slices.BinarySearchFunc(p.members, partition, func(m *member, n uint32) int {
		return cmp.Compare(m.last.partition, n)
	})
	if !ok {
		return nil
	}
	return p.members[i]
}

// reportEnd reports that the file has no more rows, unless the host knows that already. It returns
// whether it did.
func (r *reader) reportEnd(b *sdk.Batch) bool {
	if r.caughtUp {
		return false
	}
	b.CaughtUp(r.last.partition)
	r.caughtUp = true
	return true
}
