// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
)

// job is one case and what was measured of it. Row v of its input has the key keyOf(v).
type job struct {
	name                                        string
	base                                        *job
	daemon                                      string // empty for the one under test
	rows, keys, relays                          int
	random, text, unbranched, immediate, guests bool

	speeds []float64 // Mrows a second of processor time, by round
	peaks  []float64 // resident bytes of the largest process
}

func (j *job) keyOf(v int) int {
	if !j.random {
		return v % j.keys
	}
	return int(rand.NewPCG(uint64(v), 1).Uint64() % uint64(j.keys))
}

func (j *job) input() string {
	return fmt.Sprintf("in-%d-%d-%t-%t-%t.ndjson", j.rows, j.keys, j.random, j.text, j.guests)
}

// writeInput makes the input unless an earlier case or round has.
func (j *job) writeInput(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, j.input()), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if errors.Is(err, os.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	format := `{"k":%d,"v":%d}`
	if j.text {
		format = `{"k":"device-%d","v":%d}`
	} else if j.guests {
		format = `{"location":"%d","date":"2026-01-01T00:00:00Z","temp_max":%de-8}` // the guest refuses what is no temperature
	}
	format += "\n"
	w := bufio.NewWriterSize(f, 1<<20)
	for v := range j.rows {
		fmt.Fprintf(w, format, j.keyOf(v), v)
	}
	return errors.Join(w.Flush(), f.Close())
}

func copyGuest(from, dir string) error {
	module, err := os.ReadFile(from)
	if err != nil {
		return fmt.Errorf("%w; run from the root of the repository, or name the module with -guest", err)
	}
	if err := os.MkdirAll(filepath.Join(dir, "guest"), 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "guest", "counter.wasm"), module, 0o644)
}

// measure runs the case once.
func (j *job) measure(nervixd, dir string, number int) error {
	program, out := filepath.Join(dir, fmt.Sprintf("case-%d.nspl", number)), filepath.Join(dir, "out.ndjson")
	if err := errors.Join(j.writeInput(dir), os.WriteFile(program, []byte(j.program(dir)), 0o644), os.RemoveAll(out)); err != nil {
		return err
	}
	command := exec.Command(nervixd, "run", program, "--file-root", dir)
	if said, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, said[max(0, len(said)-2000):])
	}
	state := command.ProcessState
	j.speeds = append(j.speeds, float64(j.rows)/1e6/(state.UserTime()+state.SystemTime()).Seconds())
	j.peaks = append(j.peaks, 1024*float64(state.SysUsage().(*syscall.Rusage).Maxrss))
	return j.check(out)
}

// check wants every row once, in the order of its branch.
func (j *job) check(out string) error {
	f, err := os.Open(out)
	if err != nil {
		return err
	}
	defer f.Close()
	field, added, unit := []byte(`"v":`), j.relays-1, 1.0
	if j.guests {
		field, added, unit = []byte(`"temp_max":`), 0, 1e-8
	}
	next, rows := make([]int32, j.keys), 0
	lines := bufio.NewScanner(f)
	for ; lines.Scan(); rows++ {
		_, rest, _ := bytes.Cut(lines.Bytes(), field)
		number, err := strconv.ParseFloat(string(rest[:max(0, bytes.IndexAny(rest, ",}"))]), 64)
		v := int(math.Round(number/unit)) - added
		if err != nil || v < 0 || v >= j.rows || v < int(next[j.keyOf(v)]) {
			return fmt.Errorf("line %d of the output is wrong, repeated or out of order: %s", rows+1, lines.Bytes())
		}
		next[j.keyOf(v)] = int32(v + 1)
	}
	if lines.Err() == nil && rows != j.rows {
		return fmt.Errorf("%d rows of %d were written", rows, j.rows)
	}
	return lines.Err()
}
