// SPDX-License-Identifier: Apache-2.0

package lineage

// Applier is a Block with a second outcome. Its rows are applied once no operator of their epoch group has
// to process them, which can be long before a sink acknowledges them.
type Applier interface {
	// Applied returns a run of the members with a new hold, which delays only their acknowledgement. So
	// do all holds that are derived from it. The caller keeps its own hold.
	Applied(members Members) Run
}

// Applied returns a lineage of the same rows that does not keep them from being applied. l stays live.
func (l Lineage) Applied() Lineage {
	if l.runs == nil {
		return l
	}
	runs := make([]Run, len(l.runs))
	for i, run := range l.runs {
		if block, ok := run.Block.(Applier); ok {
			run = block.Applied(run.Members)
		} else if run.Block != nil {
			run.Block.Hold(1)
		}
		runs[i] = run
	}
	return Lineage{runs: runs}
}
