// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	fb "github.com/nervix-go/nervix/host/wire/gen/controlfb"
	"github.com/nervix-go/nervix/test/kit/require"
)

// search returns the first group of each match in the files that glob names, except for tests.
func search(t *testing.T, glob, pattern string) (found []string) {
	paths, _ := filepath.Glob(glob)
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		source, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(source, -1) {
			found = append(found, string(match[1]))
		}
	}
	return found
}

func TestEveryCommandHasOneFormat(t *testing.T) {
	var rows []string
	for i, f := range bodyFormats {
		name := f.goType.Elem().Name()
		if f.tag != fb.Body(i+1) || f.tag.String() != name {
			t.Errorf("row %d stores %s as %s, want %s", i, name, f.tag, fb.Body(i+1))
		}
		rows = append(rows, name)
	}
	if members := len(fb.EnumNamesBody) - 1; len(rows) != members { // without NONE
		t.Errorf("bodyFormats has %d rows, and the union Body has %d members", len(rows), members)
	}
	bodies := search(t, "../*.go", `func \(\w* ?\*(\w+)\) apply\(\w+ \*State`)
	slices.Sort(bodies)
	slices.Sort(rows)
	if !slices.Equal(bodies, rows) {
		t.Errorf("package registry has the commands\n%v\nand bodyFormats has\n%v", bodies, rows)
	}
}

// The generated accessors trust their bytes, so only package wire, which verifies them, may call one.
func TestNoUnverifiedReads(t *testing.T) {
	if found := search(t, "*.go", `(Get\w*RootAs\w+|google/flatbuffers)`); found != nil {
		t.Errorf("found %v; decode with package wire", found)
	}
}
