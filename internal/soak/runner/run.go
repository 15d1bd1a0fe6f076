// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// cycleStride separates the seeds of successive cycles. No test uses more consecutive seeds.
const cycleStride = 1_000_000

type runner struct {
	dir      string // for logs
	seed     uint64
	progress *progress

	// cores is held by each foreground job, and exclusively by a test of clusters. Beside another
	// job, its nodes would get too little CPU time to keep their leases.
	cores sync.RWMutex

	mu       sync.Mutex
	failures []string
}

// runLane runs one job at a time until the budget is spent. In each round the first suite may take
// two thirds of the remaining time, so that the second always makes progress too. Without a budget,
// it runs the pending jobs once.
func (r *runner) runLane(ctx context.Context, suites []*suite, budget time.Duration) {
	if budget == 0 {
		for _, s := range suites {
			if len(r.progress.pending(s)) > 0 {
				r.runSuite(ctx, s, r.seed)
			}
		}
		return
	}
	end := time.Now().Add(budget)
	for seed := r.seed; len(suites) > 0 && ctx.Err() == nil && time.Now().Before(end); seed += cycleStride {
		var healthy []*suite
		for i, s := range suites {
			share := time.Until(end)
			if i < len(suites)-1 && share > time.Minute {
				share = share * 2 / 3
			}
			ctx, cancel := context.WithTimeout(ctx, share)
			if r.runSuite(ctx, s, seed) {
				healthy = append(healthy, s)
			}
			cancel()
		}
		suites = healthy
	}
}

// runSuite runs the pending jobs of a suite in random order, until ctx is done. It returns false if
// there is no use in running the suite again, because it is empty or a job failed.
func (r *runner) runSuite(ctx context.Context, s *suite, seed uint64) bool {
	if ctx.Err() != nil {
		return true
	}
	jobs := r.progress.pending(s)
	if len(jobs) == 0 {
		r.progress.restart(s)
		jobs = slices.Clone(s.jobs)
	}
	rand.Shuffle(len(jobs), func(i, j int) { jobs[i], jobs[j] = jobs[j], jobs[i] })

	ok := len(jobs) > 0
	for _, j := range jobs {
		release := r.acquireCores(s, j)
		if ctx.Err() != nil {
			release()
			break
		}
		began := time.Now()
		outcome := "passed"
		done, err := r.runJob(ctx, s, j, seed)
		release()
		switch {
		case err != nil:
			outcome = "FAILED"
			ok = false
			r.mu.Lock()
			r.failures = append(r.failures, fmt.Sprintf("FAILED %s %s: %v", s.name, j, err))
			r.mu.Unlock()
		case done:
			s.passed++
		default:
			outcome = "interrupted"
		}
		log.Printf("%-10s %s: %s after %s", s.name, j, outcome, time.Since(began).Round(time.Second))
	}
	return ok
}

// acquireCores waits until a job may run beside those of the other lanes.
func (r *runner) acquireCores(s *suite, j job) (release func()) {
	switch {
	case s.background:
		return func() {}
	case strings.HasPrefix(j.dir, "test/cluster/"):
		r.cores.Lock()
		return r.cores.Unlock
	default:
		r.cores.RLock()
		return r.cores.RUnlock
	}
}

// runJob runs the tests of a job that have not passed yet, and records those that pass. done is
// false if ctx ended it early. An error names the log and a command that repeats the failure.
func (r *runner) runJob(ctx context.Context, s *suite, j job, seed uint64) (done bool, err error) {
	name := filepath.Join(r.dir, strings.NewReplacer("/", "-", " ", "-").Replace(fmt.Sprint(s.name, " ", j, " ", seed)))
	output, err := os.Create(name + ".log")
	if err != nil {
		return false, err
	}
	defer output.Close()

	env := append([]string{fmt.Sprint("NERVIX_SEED=", seed), fmt.Sprint("RAPID_SEED=", seed)}, s.env...)
	command := append([]string{"go", "test", "-C", j.dir, "-vet=off", "-count=1", "-timeout=0"}, s.flags...)
	if j.target != "" {
		command = append(command, "-run=^$", "-fuzz=^"+j.target+"$")
	}
	repeat := strings.Join(slices.Concat(env, command), " ")

	rec := r.progress.get(s, j)
	command = append(command, "-json")
	if len(rec.Passed) > 0 {
		command = append(command, "-skip=^("+strings.Join(rec.Passed, "|")+")$")
	}
	if s.background {
		command = slices.Insert(command, 0, "nice")
	}
	// The race detector writes a file for each process that has a race, whoever started it.
	env = append(env, "GORACE=log_path="+name+".race")

	result, err := execute(ctx, command, env, output)
	races, _ := filepath.Glob(name + ".race.*")
	switch {
	case len(races) > 0:
		return false, fmt.Errorf("data race, see %s\n\t%s", races[0], repeat)
	case j.target != "" && result.onlyDeadline:
		// The fuzzing engine sometimes reports the end of -fuzztime as a failure.
		err = nil
		rec.Done = true
	case len(result.failed) > 0:
		err = errors.New(strings.Join(result.failed, ", "))
	case ctx.Err() != nil:
		err = nil
	default:
		rec.Done = err == nil
	}
	if j.target == "" {
		rec.Passed = append(rec.Passed, result.passed...)
	}
	if rec.Done {
		rec.Passed = nil
	}
	r.progress.set(s, j, rec)
	if err != nil {
		return false, fmt.Errorf("%w, see %s\n\t%s", err, output.Name(), repeat)
	}
	return rec.Done, os.Remove(output.Name())
}

// result lists the tests that ended. passed has only top-level tests.
type result struct {
	passed, failed []string
	// onlyDeadline means that the fuzzing engine returned its own deadline. The messages of a target
	// differ, because they start with a file name.
	onlyDeadline bool
}

// execute runs `go test -json` and copies the output of the tests to output. When ctx is done, it
// kills the command with all its children, and ignores what they report from then on.
func execute(ctx context.Context, command, env []string, output io.Writer) (result, error) {
	// A killed test cannot clean up, so its temporary files go where they can be removed. Servers
	// that drop their privileges must be able to enter that directory.
	tmp, err := os.MkdirTemp("", "soak")
	if err != nil {
		return result{}, err
	}
	defer os.RemoveAll(tmp)
	if err := os.Chmod(tmp, 0o755); err != nil {
		return result{}, err
	}
	marker := "NERVIX_SOAK_JOB=" + tmp
	defer killMarked(marker)

	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = slices.Concat(os.Environ(), env, []string{"TMPDIR=" + tmp, marker})
	cmd.Stderr = output
	cmd.Cancel = func() error {
		killMarked(marker)
		return cmd.Process.Kill()
	}
	events, err := cmd.StdoutPipe()
	if err != nil {
		return result{}, err
	}
	if err := cmd.Start(); err != nil {
		return result{}, err
	}

	var r result
	for decoder := json.NewDecoder(events); ; {
		var event struct{ Action, Test, Output string }
		if decoder.Decode(&event) != nil || ctx.Err() != nil {
			break
		}
		fmt.Fprint(output, event.Output)
		switch {
		case event.Output == "    context deadline exceeded\n":
			r.onlyDeadline = true
		case event.Test == "":
		case event.Action == "fail":
			r.failed = append(r.failed, event.Test)
		case event.Action == "pass" && !strings.Contains(event.Test, "/"):
			r.passed = append(r.passed, event.Test)
		}
	}
	_, _ = io.Copy(io.Discard, events)
	return r, cmd.Wait()
}

// killMarked kills the processes that have marker in their environment. A process group would not
// do, because the servers of a test start their own.
func killMarked(marker string) {
	paths, _ := filepath.Glob("/proc/[0-9]*/environ")
	for _, path := range paths {
		env, _ := os.ReadFile(path)
		if !slices.Contains(strings.Split(string(env), "\x00"), marker) {
			continue
		}
		var pid int
		if _, err := fmt.Sscanf(path, "/proc/%d/", &pid); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}
