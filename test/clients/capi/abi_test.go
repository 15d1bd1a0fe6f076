// SPDX-License-Identifier: Apache-2.0

//go:build capi

package capi

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

var record = flag.String("record", "", "write the description of the ABI to this `file`, for a release")

// releasedVersions lists the released versions of the library, oldest first. Their descriptions are
// never written again.
var releasedVersions = []string{"1.0", "1.1", "1.2", "1.3", "1.4"}

// nextVersion is the symbol version of functions that no release has.
const nextVersion = "1.5"

func abiFile(version string) string { return "capi/abi/nervix-" + version + ".abi" }

func TestABI(t *testing.T) {
	t.Parallel()
	check(t, "symbols", func(t *testing.T) {
		var exported, inHeader []string
		for line := range strings.Lines(tool(t, "nm", "-D", "--defined-only", library)) {
			name, version, _ := strings.Cut(strings.Fields(line)[2], "@@")
			if strings.HasPrefix(name, "NERVIX_") {
				continue
			}
			// A program that was linked against 1.0 asks for each of its functions under that version.
			want := "NERVIX_" + nextVersion
			for _, released := range slices.Backward(releasedVersions) {
				if strings.Contains(source(t, abiFile(released)), "'"+name+"'") {
					want = "NERVIX_" + released
				}
			}
			if exported = append(exported, name); version != want {
				t.Errorf("%s has the version %q, want %s", name, version, want)
			}
		}
		for _, f := range declared(t) {
			inHeader = append(inHeader, f.name)
		}
		slices.Sort(exported)
		slices.Sort(inHeader)
		if listed := strings.Fields(source(t, "capi/symbols.txt")); !slices.Equal(exported, listed) || !slices.Equal(inHeader, listed) {
			t.Errorf("symbols.txt: %v\nlibrary: %v\nheader: %v", listed, exported, inHeader)
		}
		for _, mark := range []string{"soname: [libnervix.so.1]", "NODELETE", "NOW"} {
			nodes.Contains(t, tool(t, "readelf", "-d", library), mark)
		}
	})
	check(t, "abidiff and the prefix of CMake", func(t *testing.T) {
		unstripped := variant(t, gcc, "-DNERVIX_STRIP=OFF")
		sameFiles(t, unstripped)
		described := t.TempDir() + "/built.abi"
		tool(t, "abidw", "--headers-dir", "include/nervix", "--drop-private-types", "--exported-interfaces-only", "--drop-undefined-syms", "--no-corpus-path",
			"--no-comp-dir-path", "--no-show-locs", "--no-elf-needed", "--short-locs", "--out-file", described, unstripped+"/lib/libnervix.so.1")
		for _, released := range releasedVersions {
			tool(t, "abidiff", "--no-architecture", "--no-added-syms", abiFile(released), described)
		}
		if *record != "" {
			tool(t, "cp", described, *record)
		}
		// Without debug information the comparison would be one of names.
		if n := len(regexp.MustCompile(`<function-decl name='nx_`).FindAllString(tool(t, "cat", described), -1)); n != len(declared(t)) {
			t.Errorf("the types of %d functions were compared", n)
		}
	})
}

// The version is written once, in the header. It must be that of the newest function, or else a program
// could not ask for that function by version.
func TestVersion(t *testing.T) {
	t.Parallel()
	newest := func(path, pattern string) (minor int) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(source(t, path), -1) {
			n, _ := strconv.Atoi(match[1])
			minor = max(minor, n)
		}
		return minor
	}
	const header = "include/nervix/nervix.h"
	version := regexp.MustCompile(`#define NX_VERSION "(.*)"`).FindStringSubmatch(source(t, header))[1]
	for path, pattern := range map[string]string{header: `[Ss]ince 1\.(\d+)`, "capi/nervix.map": `NERVIX_1\.(\d+)`} {
		if minor := newest(path, pattern); !strings.HasPrefix(version, fmt.Sprintf("1.%d.", minor)) {
			t.Errorf("the newest function in %s is of 1.%d, but NX_VERSION is %s", path, minor, version)
		}
	}
	nodes.Contains(t, tool(t, "cat", prefix+"/lib/pkgconfig/nervix.pc"), "Version: "+version)
	nodes.Contains(t, tool(t, "cat", prefix+"/lib/cmake/nervix/nervixConfigVersion.cmake"), `VERSION "`+version+`"`)
	nodes.Contains(t, tool(t, "readlink", library), "libnervix.so."+version)
}

func TestHeaders(t *testing.T) {
	t.Parallel()
	for _, compiler := range []string{gcc.c, clang.c} {
		for _, form := range []string{"h c99", "h c11", "h c23", "h c++11", "h c++17", "h c++23", "hpp c++17", "hpp c++23"} {
			check(t, compiler+" "+form, func(t *testing.T) {
				extension, standard, _ := strings.Cut(form, " ")
				tool(t, compiler, "-x", standard[:len(standard)-2], "-std="+standard, "-fsyntax-only", "-Wall", "-Wextra", "-Wpedantic", "-Wpadded", "-Werror",
					"-I"+prefix+"/include", prefix+"/include/nervix/nervix."+extension)
			})
		}
	}
}
