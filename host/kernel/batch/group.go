// SPDX-License-Identifier: Apache-2.0

package batch

import "sort"

// Group is consecutive rows of a bundle that belong to one concrete branch. A key may have several groups; they are in the order of its rows.
// Slices of groups are immutable once a batch or piece has them.
type Group struct {
	Key *Key
	// End is the row after the last one; the first group begins at row 0.
	End uint32
	// Hash is the low half of Key.Hash, so that tables are probed and lanes found without reading the key.
	Hash uint32
}

// SameBranch says whether both groups belong to one branch.
func (g Group) SameBranch(o Group) bool { return g.Hash == o.Hash && g.Key.Equal(o.Key) }

// OneGroup gives the groups of rows that all belong to key; nil without a key.
func OneGroup(key *Key, rows int) []Group {
	if key == nil {
		return nil
	}
	return []Group{{Key: key, End: uint32(rows), Hash: uint32(key.Hash)}}
}

// SelectGroups gives the groups of some rows (ascending) of a bundle; nil rows stand for all. Groups without rows go.
func SelectGroups(groups []Group, rows []uint32) []Group {
	if groups == nil || rows == nil {
		return groups
	}
	out := make([]Group, 0, min(len(groups), len(rows)))
	if len(rows) == 0 {
		return out
	}
	first := sort.Search(len(groups), func(i int) bool { return groups[i].End > rows[0] })
	for i, at := first, 0; at < len(rows); i++ {
		g, from := groups[i], at
		for at < len(rows) && rows[at] < g.End {
			at++
		}
		if at > from {
			g.End = uint32(at)
			out = append(out, g)
		}
	}
	return out
}

// JoinGroups gives the groups of the record that Gather makes of pieces. Where a piece goes on with the branch of the one before, they are one group.
func JoinGroups(pieces []Piece) []Group {
	if len(pieces) == 1 || pieces[0].Groups == nil {
		return pieces[0].Groups
	}
	count := 0
	for i := range pieces {
		count += len(pieces[i].Groups)
	}
	out, base := make([]Group, 0, count), uint32(0)
	for i := range pieces {
		if n := len(out); n > 0 && out[n-1].SameBranch(pieces[i].Groups[0]) {
			out = out[:n-1]
		}
		from := len(out)
		out = append(out, pieces[i].Groups...)
		for g := from; g < len(out); g++ {
			out[g].End += base
		}
		base = out[len(out)-1].End
	}
	return out
}
