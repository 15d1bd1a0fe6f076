// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/plugins/rowsum"
)

func TestKeyPass(t *testing.T) {
	// Each word has the rows of one key on a side, in the order of the sides.
	for rows, want := range map[string]string{
		"a a a a - x":  "{0 0 0 0}",
		"a a - a - x":  "{0 1 0 0} upsert",
		"a a b a - x":  "{0 0 0 1} upsert",
		"a a aa a - x": "{0 0 1 0} upsert",
		"- - a - - x":  "{0 0 1 0} delete",
		"a - a - - x":  "{0 1 0 0} none",
		"a b a b - x":  "{0 0 0 1} none", // only the stored row is wrong
		"aa - - - - x": "{0 2 0 0} none",
		"a - b - - x":  "{0 1 0 0} none",
		"- a a a - x":  "{0 0 1 0} none",
		"b a a b - x":  "{0 0 0 0}", // in flight
		"b a a a ba x": "{0 0 0 0}", // changed, and changed back
		"b a a a - -":  "{0 0 0 0}", // equal in the previous pass
	} {
		pass, key := newKeyPass(sides{source: true, target: true}), []byte("key")
		pass.ranges[rangeOf(key)], pass.confirms = true, true
		for from, values := range strings.Fields(rows) {
			for _, value := range strings.Trim(values, "-") {
				if err := pass.collect(side(from), rowsum.AppendEntry(nil, key, uint64(value))); err != nil {
					t.Fatal(err)
				}
			}
		}
		found, err := pass.finish()
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(found.Counts)
		err = found.eachKey(func(action byte, _ []byte) error {
			got += []string{" delete", " upsert", " none"}[action]
			return nil
		})
		if err != nil || got != want {
			t.Errorf("%s: got %s, %v; want %s", rows, got, err, want)
		}
	}
}
