// SPDX-License-Identifier: Apache-2.0

package traits

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

const shortForms = "host/nspl/ast/short_forms"

var (
	// typeConstant matches the declaration of a type of clients that has a short form.
	typeConstant = regexp.MustCompile(`(?m)^\t(Client\w+) +ClientType = `)
	ownConnector = regexp.MustCompile(`"github.com/nervix-go/nervix/(plugins/descriptor/bundled|connectors/[^"]*)"`)
)

// bundledTypes returns a pattern for the constants that name bundled connectors. Endpoints are part of the host.
func bundledTypes(t *testing.T, tree fs.FS) *regexp.Regexp {
	source, err := fs.ReadFile(tree, shortForms+".go")
	require.NoError(t, err)
	var names []string
	for _, match := range typeConstant.FindAllSubmatch(source, -1) {
		if name := string(match[1]); name != "ClientEndpoint" {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		t.Fatal("found no type of clients")
	}
	return regexp.MustCompile(`\bast\.(` + strings.Join(names, "|") + `)\b`)
}

func TestHostKnowsNoBundledConnector(t *testing.T) {
	tree := os.DirFS("../../..")
	types := bundledTypes(t, tree)
	visit := func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "testdata":
			return fs.SkipDir
		case path.Ext(name) != ".go", strings.HasSuffix(name, "_test.go"), strings.HasPrefix(name, shortForms):
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		found := ownConnector.Find(source)
		if found == nil && !strings.HasPrefix(name, "host/nspl/") {
			found = types.Find(source)
		}
		if found != nil {
			t.Errorf("%s uses %s; add a trait to package descriptor instead", name, found)
		}
		return err
	}
	for _, root := range []string{"host", "plugins/supervise", "plugins/verify"} {
		require.NoError(t, fs.WalkDir(tree, root, visit))
	}
}

func TestMongoDBUsesOnlyPublicPackages(t *testing.T) {
	tree := os.DirFS("../../../connectors/mongodb")
	names, err := fs.Glob(tree, "*.go")
	if err != nil || len(names) == 0 {
		t.Fatalf("found no file: %v", err)
	}
	ownImport := regexp.MustCompile(`"github.com/nervix-go/nervix/([^"]*)"`)
	for _, name := range names {
		source, err := fs.ReadFile(tree, name)
		require.NoError(t, err)
		for _, match := range ownImport.FindAllSubmatch(source, -1) {
			isPublic := slices.Contains([]string{"plugins/sdk", "plugins/descriptor", "plugins/rowsum"}, string(match[1]))
			if !isPublic && !strings.HasSuffix(name, "_test.go") {
				t.Errorf("%s imports %s", name, match[1])
			}
		}
	}
}
