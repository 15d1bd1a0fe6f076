// SPDX-License-Identifier: Apache-2.0

//go:build capi

package capi

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

var (
	programs = []string{"clocks.c", "scripted.c", "lockstep.c", "session.c", "threads.c", "misuse.c", "owners.cpp", "signals.c", "rows.c",
		"typed.cpp", "pending.c", "pending.cpp"}
	// LeakSanitizer is part of AddressSanitizer.
	addressSanitizer = []string{"-fsanitize=address,undefined", "-fno-sanitize-recover=all"}
	valgrind         = []string{"valgrind", "-q", "--fair-sched=yes", "--error-exitcode=9", "--leak-check=full", "--suppressions=" + prefix + "/share/nervix/nervix.supp"}
)

// each compiles programs of capi/ctest with flags, and runs them behind the words of runner.
func each(t *testing.T, with compilers, names, flags []string, runner ...string) {
	for _, name := range names {
		check(t, name, func(t *testing.T) {
			open := newStage
			switch name {
			case "scripted.c":
				open = scriptedStage
			case "lockstep.c":
				open = lockstepStage
			}
			s := open(t)
			writeMisuse(t, s.folder)
			s.run(append(slices.Clone(runner), compileWith(t, with, s.folder, "capi/ctest/"+name, flags...))...)
		})
	}
}

func without(name string) []string {
	return slices.DeleteFunc(slices.Clone(programs), func(p string) bool { return p == name })
}

// allInSoak returns all in the long form, and otherwise only usual. TestInstrumentedLibrary always checks
// the memory accesses of every program, so the other tools repeat most of that.
func allInSoak(all []string, usual ...string) []string {
	if soak.On() {
		return all
	}
	return usual
}

func TestPlain(t *testing.T) {
	t.Parallel()
	each(t, gcc, programs, linking(prefix))
	check(t, "loading.c", func(t *testing.T) {
		s := newStage(t)
		s.run(compile(t, s.folder, "capi/ctest/loading.c", "-ldl"), library, otherLibrary(t))
	})
	check(t, "daemon.c", func(t *testing.T) {
		s := newStage(t)
		s.run(compile(t, s.folder, "capi/ctest/daemon.c", linking(prefix)...))
	})
	check(t, "panic", func(t *testing.T) {
		s := newStage(t)
		writeMisuse(t, s.folder)
		got := s.try(compile(t, s.folder, "capi/ctest/misuse.c", linking(prefix)...), "panic")
		if got.Code != 0 || strings.Count(got.Stderr, "libnervix: panic") != 1 || !strings.Contains(got.Stderr, "goAdmits") {
			t.Errorf("want exit 0 and one stack: %+v", got)
		}
	})
}

// TestLongRestorations waits out the library's own bounds, which no setting shortens: two minutes.
func TestLongRestorations(t *testing.T) {
	soak.Only(t, "takes minutes")
	t.Parallel()
	for _, name := range []string{"refused", "unanswered"} {
		check(t, name, func(t *testing.T) {
			s := lockstepStage(t)
			s.run(compile(t, s.folder, "capi/ctest/lockstep.c", linking(prefix)...), name)
		})
	}
}

// fixedLayout runs a program without address randomisation, where that is allowed. The sanitizers of gcc 12 fail at random on kernels that
// randomise 32 bits.
func fixedLayout() []string {
	if exec.Command("setarch", "-R", "true").Run() != nil {
		return nil
	}
	return []string{"setarch", "-R"}
}

func TestAddressSanitizer(t *testing.T) {
	t.Parallel()
	each(t, gcc, allInSoak(programs, "owners.cpp"), append(linking(prefix), addressSanitizer...), fixedLayout()...)
}

// TestThreadSanitizer leaves signals out: it holds a handler back while its thread waits in Go.
func TestThreadSanitizer(t *testing.T) {
	t.Parallel()
	names := allInSoak(without("signals.c"), "threads.c", "rows.c")
	each(t, gcc, names, append(linking(prefix), "-fsanitize=thread"), fixedLayout()...)
}

// TestInstrumentedLibrary has AddressSanitizer in the library's own C and Go as well. It uses clang,
// because go build -asan rejects a GCC whose name starts with its target, as conda-forge's does.
func TestInstrumentedLibrary(t *testing.T) {
	t.Parallel()
	instrumented := variant(t, clang, "-DNERVIX_GO_FLAGS=-asan", "-DNERVIX_EXAMPLES=OFF")
	each(t, clang, programs, append(linking(instrumented), addressSanitizer...), fixedLayout()...)
}

func TestValgrind(t *testing.T) {
	t.Parallel()
	each(t, gcc, allInSoak(programs, "rows.c"), linking(prefix), valgrind...)
	check(t, "a leak of the host still shows", func(t *testing.T) {
		s := &stage{t: t, folder: t.TempDir()}
		got := s.try(append(slices.Clone(valgrind), compile(t, s.folder, "capi/ctest/leak.c", linking(prefix)...))...)
		nodes.Contains(t, got.Stderr, "definitely lost")
		if strings.Contains(got.Stderr, "pthread_create") {
			t.Errorf("a running thread is reported:\n%s", got.Stderr)
		}
	})
}
