// SPDX-License-Identifier: Apache-2.0

package capi

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestTheLibraryStandsOnTheClientAlone keeps the node, its stores and its engines out of the processes of users.
func TestTheLibraryStandsOnTheClientAlone(t *testing.T) {
	const module = "github.com/nervix-go/nervix/"
	below := func(pattern string) []string {
		list, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", pattern).Output()
		nodes.NoError(t, err)
		return strings.Fields(string(list))
	}
	allowed, used := below("../../../client/..."), below("../../../capi")
	if !slices.Contains(used, module+"client") {
		t.Fatalf("the client is not among %v", used)
	}
	for _, path := range used {
		if !strings.HasPrefix(path, module+"capi") && !slices.Contains(allowed, path) {
			t.Errorf("capi depends on %s, and the client does not", path)
		}
	}
}
