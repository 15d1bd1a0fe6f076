// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"bytes"
	"os"
	"strconv"
)

// MapBudget returns how many memory maps guests may use: 80% of the kernel's limit, less those in
// use. At the limit itself, the Go runtime crashes on its next allocation.
func MapBudget() uint64 {
	const fallback = 65530 // the kernel's default
	limit := uint64(fallback)
	if text, err := os.ReadFile("/proc/sys/vm/max_map_count"); err == nil {
		if n, err := strconv.ParseUint(string(bytes.TrimSpace(text)), 10, 64); err == nil {
			limit = n
		}
	}
	used := uint64(MapCount())
	if limit = limit / 5 * 4; limit > used {
		return limit - used
	}
	return 0
}

// MapCount returns the number of memory maps of this process, or 0 if it is unknown.
func MapCount() int {
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return 0
	}
	return bytes.Count(maps, []byte{'\n'})
}
