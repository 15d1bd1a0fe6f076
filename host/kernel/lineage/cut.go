// SPDX-License-Identifier: Apache-2.0

package lineage

import "slices"

// Divisible is a Block of which some members can be held without the others.
type Divisible interface {
	Block
	// Divide gives a run of the same rows whose hold keeps only these members from succeeding. The caller has a hold that covers them and keeps
	// it; the run owns another.
	Divide(members Members) Run
}

// Divide gives a live run of the same rows beside r, which holds no other member where the block can be divided.
func (r Run) Divide() Run {
	if d, ok := r.Block.(Divisible); ok {
		return d.Divide(r.Members)
	}
	if r.Block != nil {
		r.Block.Hold(1)
	}
	return r
}

// Cutter cuts stretches of rows out of a lineage, in any order. It borrows the lineage, which must stay live.
type Cutter struct {
	runs []Run
	ends []uint32 // the row after each run
}

// Cutter indexes the runs of l.
func (l Lineage) Cutter() Cutter {
	c := Cutter{runs: l.runs, ends: make([]uint32, len(l.runs))}
	end := uint32(0)
	for i := range l.runs {
		end += uint32(l.runs[i].Members.Len())
		c.ends[i] = end
	}
	return c
}

// Cut gives a live lineage of the rows [from, to) that holds back no other row.
func (c Cutter) Cut(from, to uint32) Lineage {
	var out []Run
	i, _ := slices.BinarySearch(c.ends, from+1)
	for ; i < len(c.runs) && from < to; i++ {
		run, end := c.runs[i], min(to, c.ends[i])
		base := c.ends[i] - uint32(run.Members.Len())
		run.Members = run.Members.slice(int(from-base), int(end-base))
		out = append(out, run.Divide())
		from = end
	}
	return Lineage{runs: out}
}

// Pick gives a live lineage of some rows in the given order, which may be any.
func (c Cutter) Pick(rows []uint64) Lineage {
	if c.runs == nil {
		return Lineage{}
	}
	var out []Run
	members, from := make([]uint32, len(rows)), 0
	for n := 0; n < len(rows); {
		// Take all the following rows that lie in the same run.
		i, _ := slices.BinarySearch(c.ends, uint32(rows[n])+1)
		run := &c.runs[i]
		if n == 0 || out[len(out)-1].Block != run.Block {
			out, from = append(out, Run{Block: run.Block}), n
		}
		n += run.Members.pick(members[n:], rows[n:], uint64(c.ends[i])-uint64(run.Members.Len()))
		out[len(out)-1].Members.List = members[from:n:n]
	}
	picked := Lineage{runs: out}
	picked.Share(1)
	return picked
}

// pick sets dst to the members of the leading rows that m covers, and returns their number. base is the
// row at which m starts.
func (m *Members) pick(dst []uint32, rows []uint64, base uint64) int {
	list, first, step, size := m.List, m.First, uint32(m.Step), uint64(m.Len())
	dst = dst[:len(rows)]
	for n, row := range rows {
		switch at := row - base; {
		case at >= size:
			return n
		case list != nil:
			dst[n] = list[at]
		default:
			dst[n] = first + uint32(at)*step
		}
	}
	return len(rows)
}

// Narrow gives a lineage of the same rows that holds back no other row, and ends l. It allocates nothing, and changed is false, if l was such a one.
func (l Lineage) Narrow() (narrow Lineage, changed bool) {
	narrow = l
	for i, run := range l.runs {
		if run.Block == nil {
			continue
		}
		if own := run.Divide(); own.Block != run.Block {
			if !changed {
				narrow.runs, changed = slices.Clone(l.runs), true
			}
			narrow.runs[i] = own
		}
		run.Block.Release()
	}
	return narrow, changed
}

// Keep is Select and Narrow for a holder that goes on naming rows by their old numbers: of total rows the given ones (ascending) stay held, the
// others end with success and are untracked from here on.
func (l Lineage) Keep(rows []uint32, total int) Lineage {
	if l.runs == nil {
		return l
	}
	kept, _ := l.Select(rows).Narrow()
	var out []Run
	at := uint32(0)
	for _, run := range kept.runs {
		n := run.Members.Len()
		for from, to := 0, 0; from < n; from = to {
			for to = from + 1; to < n && rows[to] == rows[to-1]+1; {
				to++
			}
			if from > 0 && run.Block != nil {
				run.Block.Hold(1)
			}
			out = append(out, Lineage{}.padded(int(rows[from]-at))...)
			out = append(out, Run{run.Block, run.Members.slice(from, to)})
			at = rows[to-1] + 1
		}
		rows = rows[n:]
	}
	return Lineage{runs: append(out, Lineage{}.padded(total-int(at))...)}
}
