// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// Each test appends its name and seed to the file "ran". TestSecond waits while the file "hang"
// exists, and fails while "fail" does. FuzzSample has no seed corpus, so it fails only under -fuzz.
const sample = `package sample

import (
	"os"
	"testing"
	"time"

	_ "sample/internal/soak"
)

func ran(t *testing.T) {
	f, _ := os.OpenFile("ran", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	f.WriteString(t.Name() + "=" + os.Getenv("NERVIX_SEED") + " ")
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

func TestFirst(t *testing.T) { ran(t) }

func TestSecond(t *testing.T) {
	ran(t)
	if exists("hang") {
		time.Sleep(time.Hour)
	}
	if exists("fail") {
		t.Fatal("as asked")
	}
}

func Fuzz` + `Sample(f *testing.F) { f.Fuzz(func(t *testing.T, _ []byte) { t.Fatal("fuzzed") }) }
`

func TestResumesAfterAnInterruptionAndAFailure(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod": "module sample\ngo 1.26\n", "sample_test.go": sample, "internal/soak/soak.go": "package soak\n", "hang": "",
	} {
		must(t, os.MkdirAll(filepath.Dir(name), 0o755))
		must(t, os.WriteFile(name, []byte(text), 0o644))
	}
	must(t, exec.Command("git", "init", "-q").Run())
	must(t, exec.Command("git", "add", ".").Run())
	lanes, err := findSuites("bin", "", time.Hour, 1)
	must(t, err)
	fuzz, libraries := lanes[0][0], lanes[0][1]
	if !slices.Equal(fuzz.jobs, []job{{".", "FuzzSample"}}) || !slices.Equal(libraries.jobs, []job{{dir: "."}}) {
		t.Fatalf("found the targets %v and the libraries %v", fuzz.jobs, libraries.jobs)
	}

	// Each step is a new run, which knows of the earlier ones only through the file.
	step := func(ctx context.Context, seed uint64, want string) []string {
		t.Helper()
		r := &runner{dir: "bin"}
		r.progress, err = openProgress(r.dir)
		must(t, err)
		r.runSuite(ctx, libraries, seed)
		if ran, _ := os.ReadFile("ran"); string(ran) != want {
			t.Fatalf("seed %d ran %q, want %q; %v", seed, ran, want, r.failures)
		}
		must(t, os.Remove("ran"))
		return r.failures
	}

	ctx, interrupt := context.WithCancel(t.Context())
	go func() {
		defer interrupt()
		for ctx.Err() == nil {
			ran, _ := os.ReadFile("ran")
			output, _ := os.ReadFile("bin/libraries-.-1.log")
			if strings.Contains(string(ran), "TestSecond") && strings.Contains(string(output), "TestSecond") {
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	}()
	if failures := step(ctx, 1, "TestFirst=1 TestSecond=1 "); len(failures) > 0 {
		t.Errorf("an interruption counts as a failure: %v", failures)
	}

	must(t, os.Rename("hang", "fail"))
	failures := step(t.Context(), 2, "TestSecond=2 ")
	if len(failures) != 1 || !strings.Contains(failures[0], "TestSecond") || !strings.Contains(failures[0], "NERVIX_SEED=2") {
		t.Errorf("the failures are %q", failures)
	}

	must(t, os.Remove("fail"))
	step(t.Context(), 3, "TestSecond=3 ")
	step(t.Context(), 4, "TestFirst=4 TestSecond=4 ")

	// A server that a test starts reports its races in a file, and the test itself may pass.
	must(t, os.WriteFile("bin/libraries-.-5.race.123", nil, 0o644))
	failures = step(t.Context(), 5, "TestFirst=5 TestSecond=5 ")
	if len(failures) != 1 || !strings.Contains(failures[0], "data race") {
		t.Errorf("after a race, the failures are %q", failures)
	}

	// Without a budget, a run completes the cycle and starts no other.
	r := &runner{dir: "bin", seed: 6}
	r.progress, err = openProgress(r.dir)
	must(t, err)
	for range 2 {
		r.runLane(t.Context(), []*suite{libraries}, 0)
	}
	ran, _ := os.ReadFile("ran")
	if string(ran) != "TestFirst=6 TestSecond=6 " {
		t.Errorf("two runs without a budget ran %q", ran)
	}

	if os.Getenv("NERVIX_SOAK") == "" {
		return // fuzzing first compiles an instrumented standard library
	}
	r.runSuite(t.Context(), fuzz, 6)
	if len(r.failures) != 1 || !strings.Contains(r.failures[0], ": FuzzSample, see") {
		t.Errorf("after fuzzing, the failures are %q", r.failures)
	}
}

func TestRunWithoutABudgetCoversAllSuites(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.Mkdir("bin", 0o755))
	must(t, os.MkdirAll("test/program", 0o755))
	must(t, os.WriteFile("sample_test.go", []byte(sample), 0o644))
	must(t, os.WriteFile("test/program/sample_test.go", []byte(sample), 0o644))
	must(t, exec.Command("git", "init", "-q").Run())
	must(t, exec.Command("git", "add", ".").Run())

	// This go command only records its arguments.
	must(t, os.WriteFile("bin/go", []byte("#!/bin/sh\necho \"$*\" >> calls\n"), 0o755))
	bin, err := filepath.Abs("bin")
	must(t, err)
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))

	failed, err := soak(bin, "", 0, 1, 1)
	must(t, err)
	calls, err := os.ReadFile("calls")
	must(t, err)
	// Two fuzz targets share a quarter of the default budget. Each other suite has one job.
	if failed || strings.Count(string(calls), "\n") != 5 || strings.Count(string(calls), "-fuzztime=3m45s") != 2 {
		t.Errorf("failed: %v, after the calls\n%s", failed, calls)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestClusterJobsRunAlone(t *testing.T) {
	var r runner
	for dir, wantShared := range map[string]bool{"test/cluster/takeover": false, "test/sql/views": true} {
		release := r.acquireCores(&suite{}, job{dir: dir})
		r.acquireCores(&suite{background: true}, job{dir: "host/wire"})()
		if r.cores.TryLock() {
			t.Fatalf("a test of clusters can start beside %s", dir)
		}
		shared := r.cores.TryRLock()
		if shared != wantShared {
			t.Errorf("%s shares the cores: %t", dir, shared)
		}
		if shared {
			r.cores.RUnlock()
		}
		release()
	}
}
