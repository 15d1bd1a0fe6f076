// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// Report adds to b the changes that occurred while the host was not calling Read.
func (s *source) Report(b *sdk.Batch) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.announce(b)
	s.report(b)
	return s.failure
}

// partitionName returns the name that Kafka's own tools use.
func (s *source) partitionName(id int32) string { return fmt.Sprintf("%s-%d", s.topic.name, id) }

// announce notifies the host of the partitions that this instance has gained and lost. The caller
// holds mu.
func (s *source) announce(b *sdk.Batch) {
	s.ledger.released = slices.DeleteFunc(s.ledger.released, func(p *partition) bool {
		switch {
		case s.ledger.partitions[p.id] != nil: // assigned again
			return true
		case p.shownLag > 0:
			p.shownLag = 0
			b.Lag(number(p.id), 0)
		}
		if p.inFlight == 0 {
			b.Retire(number(p.id))
		}
		return p.inFlight == 0
	})
	for id, p := range s.ledger.partitions {
		if !p.announced {
			p.announced = true
			b.Announce(number(id), s.partitionName(id), s.identity)
		}
	}
}

// report notifies the host of lag, problems and gaps. A lag that stays above zero is reported
// only after each check of the watcher. The caller holds mu.
func (s *source) report(b *sdk.Batch) {
	news := false
	for id, p := range s.ledger.partitions {
		if !p.announced { // assigned while resolve had released mu
			news = true
			continue
		}
		lag := p.lag()
		if p.end >= 0 && lag != p.shownLag && (s.lagDue || lag == 0 || p.shownLag <= 0) {
			p.shownLag = lag
			b.Lag(number(id), lag)
		}
		if p.end >= 0 && p.delivered >= max(p.end, p.fetched) && !p.caughtUp {
			p.caughtUp = true
			b.CaughtUp(number(id))
		}
	}
	if problem := cmp.Or(s.problems[:]...); problem != s.shownProblem {
		s.shownProblem = problem
		b.Transient(problem)
	}
	for _, g := range s.gaps {
		b.Gap(g.reason, g.records)
	}
	s.gaps = nil
	for subject, reason := range s.warnings {
		b.UnreadHarmless(subject, reason)
	}
	s.warnings = nil
	s.news, s.lagDue = news || s.failure != nil, false
}

// gap is input that the source can no longer read. records is 0 if their number is unknown.
type gap struct {
	reason  string
	records int64
}

// addGap queues a gap for the next report. The caller holds mu.
func (s *source) addGap(records int64, format string, arguments ...any) {
	s.gaps = append(s.gaps, gap{fmt.Sprintf(format, arguments...), records})
	s.news = true
}

// addWarning queues a warning for the next report. The caller holds mu, unless it is Open.
func (s *source) addWarning(subject, reason string) {
	if s.warnings == nil {
		s.warnings = make(map[string]string)
	}
	s.warnings[subject], s.news = reason, true
}

// warnExpired reports that the broker has deleted the offsets from p.fetched up to next.
func (s *source) warnExpired(p *partition, next int64) {
	s.addGap(next-p.fetched, "partition %s: offsets %d to %d expired before they were read; "+
		"resuming at the oldest retained record", s.partitionName(p.id), p.fetched, next-1)
}
