// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"encoding/binary"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Many joins have a large side that keeps arriving and a small one that rarely changes. Nothing looks up
// the rows of the large side then, and adding each to the page of its key would be most of the work.
// While the other side is quiet, append-only rows are therefore stored in runs. An indexer moves them to
// their pages.
//
// The subkey of a run is Step.Number and a counter. For each row, its value has the key and the fields
// with their lengths, and the matches as a uvarint. block.go has a second form.
const (
	// quietRows is the number of consecutive rows of one side after which the other counts as quiet.
	quietRows = 16384
	// A batch of largeBatchRows is cheaper as blocks even if they are indexed soon.
	largeBatchRows = 4096
	// runBytes is the size at which a run ends.
	runBytes   = 32 << 10
	runKeySize = 12
)

// unindexedRun collects rows of the current input for one entry.
type unindexedRun struct {
	enabled bool
	// streak counts, for each side, the rows since the last one of the other side.
	streak [2]int

	branch        keyed.Branch
	count         uint32
	subkey, value []byte
}

// beginRuns decides how the rows of the current input are stored. The caller must call endRuns.
func (j *hashJoin) beginRuns(rows int) {
	run := &j.run
	run.streak[j.side] += rows
	run.streak[j.other()] = 0
	pays := run.streak[j.side] > quietRows || rows >= largeBatchRows || j.discards
	run.enabled = pays && j.isSymmetric() && !j.tables[j.side].weight
}

func (j *hashJoin) endRuns(s *stateful.Step) {
	j.flushRun(s)
	j.run.enabled, j.run.count = false, 0
	j.indexer.endInput()
}

func (j *hashJoin) addToRun(s *stateful.Step, p *probe) {
	run := &j.run
	if run.branch != p.branch || len(run.value) >= runBytes {
		j.flushRun(s)
		run.branch = p.branch
	}
	run.value = stateful.AppendSized(stateful.AppendSized(run.value, p.key), p.fields)
	run.value = binary.AppendUvarint(run.value, uint64(p.matches))
}

func (j *hashJoin) flushRun(s *stateful.Step) {
	run := &j.run
	if len(run.value) == 0 {
		return
	}
	s.State.Put(run.branch, unindexedTables[j.side], j.nextRunKey(s), run.value)
	run.value = run.value[:0]
}

// nextRunKey returns a new subkey of runKeySize bytes, which is valid until the next call.
func (j *hashJoin) nextRunKey(s *stateful.Step) []byte {
	run := &j.run
	run.subkey = appendArrival(run.subkey[:0], s, int(run.count))
	run.count++
	return run.subkey
}
