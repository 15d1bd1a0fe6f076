// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"errors"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

func TestWorkOfAPathGrowsWithItsDocument(t *testing.T) {
	doubling := func(steps int) string { return "$" + strings.Repeat("[0,0]", steps) }
	for name, c := range map[string]struct {
		document, path string
		want           error
	}{
		"doubling steps": {"1", doubling(40) + " ? (@ == 2)", errPathWork},
		"pairs":          {"1", "$ ? (" + doubling(11) + " < " + doubling(11) + ")", errPathWork},
		"large document": {"[" + strings.Repeat("1,", basePathVisits/2) + "1]", "$[*] ? (@ == 2 || @ == 3)", nil},
	} {
		t.Run(name, func(t *testing.T) {
			document, err := parseJSON(c.document)
			if err != nil {
				t.Fatal(err)
			}
			const silent = "true" // it must not hide the limit
			call := &Call{Row: &builtin.Row{}, Args: []string{c.document, c.path, "{}", silent}}
			if _, err := pathExists(call, document); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
