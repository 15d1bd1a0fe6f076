// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// Something happens between two pieces of one publication. Nothing more is written, and nothing of anybody is cut off.
func TestFenceWithinAPublication(t *testing.T) {
	line := strings.Repeat("x", fencedBytes+10) + "\n"
	for name, c := range map[string]struct {
		lapses    bool
		want, why string
	}{
		"the lease ends":        {true, line, "lease"},
		"somebody else appends": {false, line + "theirs\n" + line, "somebody else"},
	} {
		root, s, looks := t.TempDir(), &sink{}, 0
		if err := s.Open(t.Context(), sdk.SinkRequest{
			Client: map[string]string{"root": root}, Options: map[string]string{"path": "out"}, Environment: sdk.Environment{FileRoot: root},
		}); err != nil {
			t.Fatal(err)
		}
		s.fence = func() (err error) {
			if looks++; looks >= 2 && c.lapses {
				return sdk.ErrLeaseEnded
			} else if looks == 2 {
				_, err = s.file.WriteString("theirs\n")
			}
			return err
		}
		_, err := s.writeBlock([]byte(line+line+line), 0)
		err = errors.Join(err, s.cutBack(), s.Close())
		if got, _ := os.ReadFile(root + "/out"); string(got) != c.want || err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: %d bytes, want %d: %v", name, len(got), len(c.want), err)
		}
	}
}
