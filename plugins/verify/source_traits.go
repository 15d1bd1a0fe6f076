// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"cmp"
	"context"
	"fmt"

	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// traitChecks returns the checks of the source's declared traits. They start with a closed source whose
// records are all acknowledged.
func (s *source) traitChecks() (checks []check) {
	if s.descriptor.Source == nil {
		return nil
	}
	if s.descriptor.Source.Sequence != "" {
		checks = append(checks, check{
			traitPrefix + "sequence", "numbers increase, and a redelivered record keeps its own", "", s.checkSequence,
		})
	}
	if s.traits().Replayable {
		checks = append(checks, check{
			traitPrefix + "replayable", "without a position, all records are read again", "", s.checkReplay,
		})
	}
	return checks
}

// sequences compares the numbers that a source gives its records, over all its epochs.
type sequences struct {
	byPayload map[string]int64
	// last has the greatest number of each partition in the current epoch, and inEpoch its payloads.
	last    map[uint32]int64
	inEpoch map[string]bool
	problem error // the first
}

func (q *sequences) beginEpoch() {
	if q.byPayload == nil {
		q.byPayload = make(map[string]int64)
	}
	q.last, q.inEpoch = make(map[uint32]int64), make(map[string]bool)
}

// observe takes a delivery that has test records.
func (q *sequences) observe(d delivery, partition uint32) {
	if earlier, known := q.byPayload[d.payload]; known && earlier != d.sequence {
		q.problem = cmp.Or(q.problem, fmt.Errorf("record %d had the number %d, and then %d", d.records[0], earlier, d.sequence))
	}
	q.byPayload[d.payload] = d.sequence
	if q.inEpoch[d.payload] {
		return // it was rejected
	}
	if last, known := q.last[partition]; known && d.sequence <= last {
		q.problem = cmp.Or(q.problem, fmt.Errorf("record %d has the number %d, after %d", d.records[0], d.sequence, last))
	}
	q.last[partition], q.inEpoch[d.payload] = d.sequence, true
}

// noteSequence passes a delivery to s.sequences if the source numbers it.
func (s *source) noteSequence(d delivery) {
	if s.status.Sequence == "" || len(d.records) == 0 {
		return
	}
	var partition uint32
	if s.status.Partitioned {
		partition = connector.PartitionOf(d.position)
	}
	s.sequences.observe(d, partition)
}

// checkSequence looks back on the rejection, the restarts and the kill of the earlier checks.
func (s *source) checkSequence(context.Context) error {
	if s.traits().Captures && s.Source[descriptor.TablesOption] != "" {
		return notApplicable("unchecked; a capture of tables with keys renumbers the changes that it reads again")
	}
	if len(s.sequences.byPayload) == 0 {
		return notApplicable("unchecked; the connector's SDK is too old to report its numbers")
	}
	return s.sequences.problem
}

func (s *source) checkReplay(ctx context.Context) error {
	if s.status.StoresPositions {
		return notApplicable("unchecked; with these options the system stores the positions")
	}
	again := &source{subject: s.subject, fed: s.fed, acked: map[int]bool{}, partitions: map[uint32]connector.Partition{}}
	err := again.reopen(ctx, wideWindow)
	if err == nil {
		err = again.receiveRest(ctx, false)
	}
	return cmp.Or(err, again.close(ctx))
}
