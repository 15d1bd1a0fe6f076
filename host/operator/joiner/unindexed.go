// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"encoding/binary"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Many joins have a large side that keeps arriving and a small one that rarely changes. Nothing looks up
// the rows of the large side then, and adding each to the page of its key would be most of the work.
// While the other side is quiet, append-only rows are therefore stored in runs. They are moved to their
// pages before the other side next probes their branch.
//
// The subkey of a run is Step.Number and a counter. For each row, its value has the key and the fields
// with their lengths, and the matches as a uvarint. block.go has a second form.
const (
	// quietRows is the number of consecutive rows of one side after which the other counts as quiet.
	quietRows = 16384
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
	run.enabled = run.streak[j.side] > quietRows && !j.plan.EventTime && !j.plan.Current && !j.tables[j.side].weight
}

func (j *hashJoin) endRuns(s *stateful.Step) {
	j.flushRun(s)
	j.run.enabled, j.run.count = false, 0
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

// indexRuns moves the other side's runs of a branch to their pages. If it reports that the step must
// end, some may remain.
func (j *hashJoin) indexRuns(s *stateful.Step, b keyed.Branch) (yielded bool) {
	runs := unindexedTables[j.other()]
	if s.State.(*keyed.Tables).Count(runs) == 0 {
		return false
	}
	s.Scan(b, runs, nil, nil, false, func(subkey, value []byte) bool {
		j.from = append(j.from[:0], value...)
		s.State.Delete(b, runs, subkey)
		if len(subkey) == runKeySize {
			j.indexRows(s, b, j.from)
		} else if err := j.indexBlock(s, b, j.from); err != nil {
			s.Err = err
		}
		yielded = s.ShouldYield()
		return !yielded
	})
	return yielded
}

func (j *hashJoin) indexRows(s *stateful.Step, b keyed.Branch, rest []byte) {
	for len(rest) > 0 {
		var key, fields []byte
		key, rest = stateful.CutSized(rest)
		fields, rest = stateful.CutSized(rest)
		matches, size := binary.Uvarint(rest)
		rest = rest[size:]
		j.tables[j.other()].insert(s.State, b, key, &storedRow{matches: int64(matches), weight: 1, fields: fields})
	}
}
