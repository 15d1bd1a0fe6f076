// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Totals is what some processes have used since they started.
type Totals struct {
	// CPU is the user and system time, in steps of 10 ms.
	CPU time.Duration
	// WrittenBytes counts the writes to disks. It omits processes that the caller may not inspect.
	WrittenBytes int64
	// ResidentBytes is the memory that they use now.
	ResidentBytes int64
}

// OfProcesses returns the usage of processes and their children, including those that have exited.
func OfProcesses(pids ...int) (sum Totals) {
	listed := func(field string) bool {
		pid, _ := strconv.Atoi(field)
		return slices.Contains(pids, pid)
	}
	// A process can exit at any time, so a file that cannot be read counts as empty.
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		content, _ := os.ReadFile(dir + "/stat")
		stat := strings.Fields(string(content))
		if len(stat) < 24 || !listed(stat[0]) && !listed(stat[3]) {
			continue
		}
		for _, field := range stat[13:17] {
			ticks, _ := strconv.Atoi(field)
			sum.CPU += time.Duration(ticks) * 10 * time.Millisecond
		}
		pages, _ := strconv.Atoi(stat[23])
		sum.ResidentBytes += int64(pages * os.Getpagesize())

		content, _ = os.ReadFile(dir + "/io")
		_, rest, _ := strings.Cut(string(content), "\nwrite_bytes:")
		var written int64
		_, _ = fmt.Sscan(rest, &written)
		sum.WrittenBytes += written
	}
	return sum
}
