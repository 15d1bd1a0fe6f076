// SPDX-License-Identifier: Apache-2.0

//go:build capi

package capi

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// sameFiles holds another prefix to the files and links of that of `make capi`.
func sameFiles(t *testing.T, other string) {
	list := func(folder string) string { return tool(t, "sh", "-c", `find "$0" -printf '%P %l\n' | sort`, folder) }
	if got, want := list(other), list(prefix); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// TestConsumers uses the archive of `make dist`, so every prefix here is one that was moved.
func TestConsumers(t *testing.T) {
	t.Parallel()
	moved := t.TempDir()
	tool(t, "sh", "-c", `tar -xzf "$NERVIX_ARCHIVE" --strip-components=1 -C "$0"`, moved)
	sameFiles(t, moved)
	// works runs the C and the C++ example of a folder, which have to load the library from below another.
	works := func(s *stage, folder, from string) {
		for _, name := range []string{"/clock", "/clock_cpp"} {
			nodes.Contains(s.t, s.run("ldd", folder+name), "libnervix.so.1 => "+from)
			if got := s.run(folder+name, "plant", "3"); strings.Count(got, "tick ") != 3 {
				s.t.Errorf("%s: %s", name, got)
			}
			nodes.Contains(s.t, s.try(folder+name, "nowhere").Stderr, "there is no domain nowhere")
		}
	}
	check(t, "built examples", func(t *testing.T) {
		s := newStage(t).withPlant("20ms")
		works(s, moved+"/examples", moved)
		got := s.try(moved+"/examples/execute", "CREATE PACED DOMAIN b WITH PERIOD 20ms SKEW 1ms", "USE b", "START", "LIST DOMAINS", "LIST DOMANS")
		nodes.Contains(t, got.Stdout, "plant")
		nodes.Contains(t, got.Stderr, "LIST DOMANS\n  |      ^^^^^^")
		s.run("sh", "-c", `"$0" plant b >ticks & until grep -qs 'b: tick' ticks && grep -q 'plant: tick' ticks; do sleep 0.05; done; kill $!; wait $!`, moved+"/examples/loop")
	})
	check(t, "pkg-config", func(t *testing.T) {
		s := newStage(t).withPlant("20ms")
		s.env = append(s.env, "PKG_CONFIG_PATH="+moved+"/lib/pkgconfig", "LD_LIBRARY_PATH="+moved+"/lib")
		nodes.Contains(t, s.run("pkg-config", "--cflags", "nervix"), moved)
		s.run("sh", "-ec", `flags=$(pkg-config --cflags --libs 'nervix >= 1'); clang -std=c99 -o clock "$0.c" $flags; clang++ -std=c++17 -o clock_cpp "$0.cpp" $flags`,
			root+"/examples/capi/clock")
		works(s, s.folder, moved)
	})
	check(t, "find_package", func(t *testing.T) {
		s := newStage(t).withPlant("20ms")
		tool(t, "cmake", "-S", "examples/capi", "-B", s.folder, "-DCMAKE_PREFIX_PATH="+moved)
		tool(t, "cmake", "--build", s.folder)
		works(s, s.folder, moved)
	})
	check(t, "add_subdirectory", func(t *testing.T) {
		s := newStage(t).withPlant("20ms")
		nodes.WriteFile(t, s.folder+"/CMakeLists.txt", fmt.Appendf(nil, "cmake_minimum_required(VERSION 4.4)\nproject(host C CXX)\n"+
			"add_subdirectory(%q nervix EXCLUDE_FROM_ALL)\nadd_subdirectory(%q own)\n", root, root+"/examples/capi"))
		tool(t, "cmake", "-S", s.folder, "-B", s.folder+"/build")
		tool(t, "cmake", "--build", s.folder+"/build", "--parallel", "2")
		works(s, s.folder+"/build/own", s.folder)
	})
	check(t, "a program for the released Go client", func(t *testing.T) {
		s := newStage(t).withPlant("20ms")
		tool(t, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", s.folder+"/released", "./test/clients/capi/testdata/released")
		s.run(s.folder + "/released")
	})
}

// TestPages builds and runs every C and C++ program of the manual. Each has to name the domain plant in what it prints.
func TestPages(t *testing.T) {
	t.Parallel()
	const page = "docs/reference/clients/c-api.md"
	blocks := regexp.MustCompile("(?s)```(c|cpp)\n(.*?)```").FindAllStringSubmatch(source(t, page), -1)
	if len(blocks) == 0 {
		t.Errorf("%s shows no program", page)
	}
	for i, block := range blocks {
		check(t, fmt.Sprint(filepath.Base(page), " ", i+1), func(t *testing.T) {
			s := newStage(t).withPlant("100ms")
			path := s.folder + "/shown." + block[1]
			nodes.WriteFile(t, path, []byte(block[2]))
			nodes.Contains(t, s.run(compile(t, s.folder, path, linking(prefix)...)), "plant")
		})
	}
}
