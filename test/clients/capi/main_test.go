// SPDX-License-Identifier: Apache-2.0

//go:build capi

package capi

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

var (
	// root is the repository, prefix what `make capi` left.
	root, _ = filepath.Abs("../../..")
	prefix  = os.Getenv("NERVIX_PREFIX")
	library = prefix + "/lib/libnervix.so.1"
	cases   atomic.Int32
)

func TestMain(m *testing.M) {
	if prefix == "" {
		fmt.Fprintln(os.Stderr, "NERVIX_PREFIX is not set; run make capi-test")
		os.Exit(2)
	}
	_ = flag.Set("test.parallel", "4") // most of them wait for a node
	code := nodes.Test(m)
	if code == 0 && cases.Load() > 0 {
		fmt.Printf("capi ok tests=%d\n", cases.Load())
	}
	os.Exit(code)
}

// check is a parallel subtest that counts in the last line.
func check(t *testing.T, name string, f func(t *testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		f(t)
		cases.Add(1)
	})
}

// tool runs a command in the repository, which has to succeed, and gives all it printed.
func tool(t testing.TB, words ...string) string {
	t.Helper()
	c := exec.Command(words[0], words[1:]...)
	c.Dir = root
	text, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(words, " "), err, text)
	}
	return string(text)
}

// compilers names the commands for C and C++.
type compilers struct{ c, cpp string }

var (
	gcc   = compilers{"gcc", "g++"}
	clang = compilers{"clang-22", "clang++-22"}
)

// compile builds one source with the installed headers; the program stands in folder, which is searched for includes too.
func compile(t testing.TB, folder, source string, flags ...string) string {
	t.Helper()
	return compileWith(t, gcc, folder, source, flags...)
}

func compileWith(t testing.TB, with compilers, folder, source string, flags ...string) string {
	t.Helper()
	words := []string{with.c, "-std=gnu23"}
	if strings.HasSuffix(source, ".cpp") {
		words = []string{with.cpp, "-std=c++23"}
	}
	program := folder + "/program"
	words = append(words, "-g", "-Wall", "-Wextra", "-Werror", "-pthread", "-I"+prefix+"/include", "-I"+folder, "-o", program, source)
	tool(t, append(words, flags...)...)
	return program
}

// linking are the flags that link the library below a prefix.
func linking(prefix string) []string {
	return []string{"-L" + prefix + "/lib", "-lnervix", "-Wl,-rpath," + prefix + "/lib"}
}

// variant builds and installs the library with options of CMake, and gives the prefix.
func variant(t *testing.T, with compilers, options ...string) string {
	folder := t.TempDir() + "/with space"
	tool(t, append([]string{"cmake", "-S", ".", "-B", folder + "/build"}, options...)...)
	tool(t, "env", "CC="+with.c, "cmake", "--build", folder+"/build")
	tool(t, "cmake", "--install", folder+"/build", "--prefix", folder+"/prefix")
	return folder + "/prefix"
}

// otherLibrary builds a second Go library.
func otherLibrary(t testing.TB) string {
	path := t.TempDir() + "/libother.so"
	tool(t, "go", "build", "-buildmode=c-shared", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", path, "./test/clients/capi/testdata/other")
	return path
}

func source(t testing.TB, path string) string {
	return string(nodes.ReadFile(t, filepath.Join(root, path)))
}
