// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// A writer is killed within a publication. Its half line goes, and nothing that somebody else wrote afterwards.
func TestHalfLineOfAKilledWriter(t *testing.T) {
	const before = "confirmed\n"
	published := "first\n" + strings.Repeat("x", 5000) + "\n"
	torn, other := (before + published)[:4096], (before + strings.Repeat("y", 5000))[:4096]
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, side := range []bool{false, true} {
		for name, c := range map[string]struct{ found, want string }{
			"torn":              {torn, before + "first\n"},
			"nothing written":   {before, before},
			"added to by hand":  {torn + "\nmine", torn + "\nmine\n"},
			"written by others": {other, other + "\n"},
		} {
			root, s := t.TempDir(), &sink{}
			must(os.WriteFile(root+"/out", []byte(before), 0o600))
			must(s.Open(t.Context(), sdk.SinkRequest{
				Client: map[string]string{"root": root}, Options: map[string]string{"path": "out"}, Environment: sdk.Environment{FileRoot: root},
			}))
			if side {
				s.intent = sideFile{s.root, ".out.writing"}
			}
			_, err := s.append([]byte(published), s.size)
			must(err)
			must(os.WriteFile(root+"/out", []byte(c.found), 0o600))
			if side {
				must(s.repair())
			} else {
				must(s.reopen(t.Context()))
			}
			if got, _ := os.ReadFile(root + "/out"); string(got) != c.want || len(s.intent.get()) > 0 {
				t.Errorf("%s, side file %v: %d bytes, want %d; note %q", name, side, len(got), len(c.want), s.intent.get())
			}
			must(s.Close())
		}
	}
}
