// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// minStateMemory is the least value of --state-memory.
const minStateMemory = 1 << 20

// StateMemory is the value of --state-memory in bytes. Zero selects the default.
type stateMemory int64

func (m *stateMemory) flags(f *pflag.FlagSet) {
	f.Var(m, "state-memory", "memory for the state of windows, deduplicators and other keyed operators; the rest spills "+
		"to disk (default 1GiB, or a quarter of the heap limit if that is less)")
}

// Set implements pflag.Value.
func (m *stateMemory) Set(text string) error {
	for i, unit := range []string{"MiB", "GiB"} {
		digits, ok := strings.CutSuffix(text, unit)
		if n, err := strconv.ParseUint(digits, 10, 31); ok && err == nil && n > 0 {
			*m = stateMemory(n * minStateMemory << (10 * i))
			return nil
		}
	}
	return errors.New("use a positive whole number of MiB or GiB, such as 256MiB")
}

// String implements pflag.Value.
func (m *stateMemory) String() string {
	if *m == 0 {
		return ""
	}
	return strconv.FormatInt(int64(*m)>>20, 10) + "MiB"
}

// Type implements pflag.Value.
func (*stateMemory) Type() string { return "size" }
