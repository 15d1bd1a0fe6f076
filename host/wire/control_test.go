// SPDX-License-Identifier: Apache-2.0

package wire_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/host/wire/gen/controlfb"
	"github.com/nervix-go/nervix/host/wire/verify"
	"github.com/nervix-go/nervix/test/kit/require"
)

// TestControlTablesBeginAlike checks the rule at the head of control.fbs.
func TestControlTablesBeginAlike(t *testing.T) {
	for _, table := range controlfb.Schema.Tables {
		if len(table.Fields) == 0 {
			continue
		}
		first := table.Fields[0]
		reference := first.Kind == verify.KindString || first.Kind == verify.KindTable || first.Kind == verify.KindVector
		switch {
		case first.Slot != 0:
			t.Errorf("table %s: the first slot is not a plain member", table.Name)
		case reference && first.Rules&verify.Required != 0:
		case first.Kind == verify.KindScalar && first.Size == 4 && first.Rules&verify.Nonzero != 0:
		default:
			t.Errorf("table %s begins with %s, which may be absent or is not four bytes wide", table.Name, first.Name)
		}
	}
}

// TestControlResultsShareNoLayoutWrongly is the case that the rule is for: a text and a reference of the same layout as the result itself.
func TestControlResultsShareNoLayoutWrongly(t *testing.T) {
	for revision := range uint64(3) {
		for _, o := range []*controlfb.OutcomeT{
			{}, {Text: "a"}, {Text: "a", Transaction: make([]byte, 16)}, {Code: "c", Position: 1}, {AlreadyExisted: true},
		} {
			b := wire.EncodeControlResult(&controlfb.ResultT{Verdict: 1, Revision: revision, Outcome: o})
			if _, err := wire.DecodeControlResult(b); err != nil {
				t.Errorf("revision %d, outcome %+v: %v", revision, o, err)
			}
		}
	}
}

// declarations gives the members of each table, enumeration and union of a schema file, by the head of its declaration.
func declarations(t *testing.T, path string) map[string][]string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	bare := regexp.MustCompile(`//.*`).ReplaceAllString(string(text), "")
	found := map[string][]string{}
	for _, m := range regexp.MustCompile(`(?m)^((table|enum|union) [^{]*) \{([^}]*)\}`).FindAllStringSubmatch(bare, -1) {
		separator := ','
		if m[2] == "table" {
			separator = ';'
		}
		found[m[1]] = strings.FieldsFunc(strings.Join(strings.Fields(m[3]), ""), func(r rune) bool { return r == separator })
	}
	return found
}

// TestControlSchemaOnlyGrows holds the schema against that of each release: what was stored then passes now and means the same.
func TestControlSchemaOnlyGrows(t *testing.T) {
	present := declarations(t, "fbs/control.fbs")
	releases, _ := filepath.Glob("testdata/control-*.fbs")
	if len(releases) == 0 || len(present["union Body"]) != len(controlfb.Schema.Unions[0].Tables) {
		t.Fatalf("%d releases; bodies %v", len(releases), present["union Body"])
	}
	demanded := regexp.MustCompile(`\(.*(required|nonzero)`)
	for _, release := range releases {
		for head, old := range declarations(t, release) {
			members, kept := present[head]
			if !kept || len(members) < len(old) || !slices.Equal(members[:len(old)], old) {
				t.Errorf("%s: %s had %v and has %v", release, head, old, members)
			} else if slices.ContainsFunc(members[len(old):], demanded.MatchString) {
				t.Errorf("%s: %s demands a member that its folders lack: %v", release, head, members[len(old):])
			}
		}
	}
}
