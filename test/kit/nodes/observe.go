// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// CPUTime returns the user and system time that some processes have used.
func CPUTime(t testing.TB, pids ...int) (sum time.Duration) {
	for _, pid := range pids {
		stat := strings.Fields(string(ReadFile(t, fmt.Sprintf("/proc/%d/stat", pid))))
		user, _ := strconv.Atoi(stat[13])
		system, _ := strconv.Atoi(stat[14])
		sum += time.Duration(user+system) * 10 * time.Millisecond
	}
	return sum
}

// PeakMemory returns the sum of the highest resident sizes of some processes, in MiB.
func PeakMemory(t testing.TB, pids ...int) (mib float64) {
	for _, pid := range pids {
		_, rest, _ := strings.Cut(string(ReadFile(t, fmt.Sprintf("/proc/%d/status", pid))), "VmHWM:")
		mib += Must(strconv.ParseFloat(strings.Fields(rest)[0], 64)) / 1024
	}
	return mib
}

// Poll is Eventually for a condition that costs a request to a server or a new process. It polls less
// often and waits twice as long.
func Poll(t testing.TB, what string, ok func() bool) {
	t.Helper()
	poll(t, 2*waitLimit, 50*time.Millisecond, what, ok)
}

// AwaitLog waits until the node's log contains part.
func (n *Node) AwaitLog(t testing.TB, part string) {
	t.Helper()
	Within(t, 2*waitLimit, "the node logs "+part, func() bool { return strings.Contains(n.Log(), part) })
}

// AwaitMatch waits until the JSON document of DESCRIBE matches a regular expression.
func (s *Session) AwaitMatch(what, pattern string) {
	s.t.Helper()
	var last string
	defer func() {
		if s.t.Failed() {
			s.t.Log(last)
		}
	}()
	re := regexp.MustCompile(pattern)
	Poll(s.t, what+" shows "+pattern, func() bool {
		last = s.Describe(what, new(any))
		return re.MatchString(last)
	})
}

// AwaitDescribed waits until the text of DESCRIBE contains part, and returns that text.
func (s *Session) AwaitDescribed(what, part string) (last string) {
	s.t.Helper()
	defer func() {
		if s.t.Failed() {
			s.t.Logf("%.3000s", last)
		}
	}()
	Eventually(s.t, what+" shows "+part, func() bool {
		last = s.Do("DESCRIBE " + what).Text
		return strings.Contains(last, part)
	})
	return last
}
