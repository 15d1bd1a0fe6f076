// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"fmt"
	"testing"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

func TestTransactionMarks(t *testing.T) {
	b := newBatch(nil, nil, 1<<20, 100)
	// In a script, r adds a row, c marks it as continued, and ( and ) begin and end a snapshot.
	for _, c := range []struct{ script, want string }{
		{"crr", "[] [] []"},
		{"rcrccrrrc", "[] [0 2 4 5] []"},
		{")((r", "[7] [] []"},
		{"r)(", "[] [] []"},
		{"(r))", "[] [] [7]"},
		{"(r)", "[7] [] [7]"},
	} {
		b.reset()
		b.notices = nil
		for _, step := range c.script {
			switch step {
			case 'r':
				b.Append(nil, nil)
			case 'c':
				b.Continued()
			default:
				b.Loading(7, step == '(')
			}
		}
		var before, after pluginv1.Notice
		b.marks.describe(&before, &after)
		if got := fmt.Sprint(b.note().Loading, before.Continued, after.Loaded); got != c.want {
			t.Errorf("%s: got %s, want %s", c.script, got, c.want)
		}
	}
}
