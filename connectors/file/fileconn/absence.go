// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

const (
	noMatch = "no file matches"
	// absentReason is shown in the log, DESCRIBE and the run summary.
	absentReason = noMatch + ": the file or its directory is missing"
)

// absence decides when to report that a path matches nothing: at once if it has not matched since
// the source opened, and otherwise after a delay, because rotation removes a path briefly.
type absence struct {
	everMatched, missing bool
	since                vtime.Mono
}

// observe records one poll and returns the reason to report, or "".
func (a *absence) observe(matched bool, now vtime.Mono) string {
	if !a.missing {
		a.since = now
	}
	a.everMatched, a.missing = a.everMatched || matched, !matched
	if matched || a.everMatched && now.Sub(a.since) < lateFor {
		return ""
	}
	return absentReason
}

// reportAlternatives lists the alternatives of a glob that name a missing file or directory, because
// the matches of the others would hide the mistake. A wildcard without a match, as in "*.{json,gz}",
// is normal.
func (s *scan) reportAlternatives() {
	paths := s.glob.Paths()
	if len(paths) < 2 || len(s.matching.all) == 0 {
		return
	}
	for _, path := range paths[1:] { // the first has the braces unexpanded
		fixed, _, wildcard := strings.Cut(path, "*")
		if wildcard {
			fixed = filepath.Dir(fixed)
		}
		// A followed path that was present at first is missing briefly during each rotation.
		if s.told != nil && s.told[path] != absentReason {
			continue
		}
		if _, err := os.Stat(s.root.Path(fixed)); missing(err) && s.unread[path] == "" {
			s.unread[path] = absentReason
			s.harmless[path] = true
		}
	}
}

// reportDangling lists the matching links whose target is missing. A link whose file is still being
// read is exempt, because rotation removes the target briefly.
func (s *scan) reportDangling() {
	if s.literal || len(s.matching.dangling) == 0 {
		return
	}
	reading := make(map[string]bool)
	for _, m := range s.members {
		reading[m.name] = true
	}
	for _, name := range s.matching.dangling {
		if !reading[name] {
			s.unread[name] = "it is a symbolic link whose target is missing"
		}
	}
}

// warnPartialRecursion warns about a glob such as "**.json", which is recursive in some other tools.
func (p *pattern) warnPartialRecursion() {
	paths := p.glob.Paths()
	for _, path := range paths[min(1, len(paths)-1):] { // the first of several has the braces unexpanded
		for element := range strings.SplitSeq(path, "/") {
			if element != "**" && strings.Contains(element, "**") {
				p.log.Warn("** inside a name acts like * and does not search subdirectories; to search them, write **/"+
					strings.ReplaceAll(element, "**", "*"), "path", p.name)
				return
			}
		}
	}
}
