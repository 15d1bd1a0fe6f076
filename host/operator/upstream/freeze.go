// SPDX-License-Identifier: Apache-2.0

package upstream

import "github.com/nervix-go/nervix/host/flow/origin"

// frozenProgress keeps the event time of a source still while an epoch closes. Otherwise a late
// acknowledgement or an idle timeout could close a window in one view and not in another that was
// drained before. It is guarded by Source.mu.
type frozenProgress struct {
	// readers counts the frozen readers. The source is frozen while all of them are.
	readers int
	// latest is the greatest domain time for which an operator has asked.
	latest int64
	// answers has the first answer for each timeout since the source was frozen.
	answers map[origin.Idleness]origin.Progress
}

// Freeze stops or resumes the advance of event time.
func (r *Reader) Freeze(frozen bool) {
	if r.frozen == frozen {
		return
	}
	r.frozen = frozen
	s := r.source
	s.mu.Lock()
	answered := len(s.frozen.answers) > 0
	clear(s.frozen.answers)
	if frozen {
		s.frozen.readers++
	} else {
		s.frozen.readers--
	}
	s.mu.Unlock()
	if answered {
		s.changed()
	}
}

// progress returns the source's progress. Final means that it has finished.
func (s *Source) progress(now int64, idle origin.Idleness) origin.Progress {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &s.frozen
	f.latest = max(f.latest, now)
	if f.readers < len(s.readers) || idle.WithPhase {
		return s.currentProgress(now, idle)
	}
	question := origin.Idleness{Timeout: idle.Timeout, Written: idle.Written}
	answer, ok := f.answers[question]
	if !ok {
		answer = s.currentProgress(f.latest, question) // no operator has seen a later time
		f.answers[question] = answer
	}
	return answer
}
