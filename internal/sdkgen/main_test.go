// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"io/fs"
	"os"
	"regexp"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

var repository = os.DirFS("../..")

func TestCopiesAreCurrent(t *testing.T) {
	wanted, err := wantedCopies(repository)
	require.NoError(t, err)
	existing, err := existingCopies(repository)
	require.NoError(t, err)
	for name, text := range wanted {
		if !bytes.Equal(text, existing[name]) {
			t.Errorf("%s differs from its original; run make go-sdk", name)
		}
		delete(existing, name)
	}
	for name := range existing {
		t.Errorf("%s has no original; run make go-sdk", name)
	}
}

// The module may require only what the server does, in the same versions, so that the same code is tested.
func TestRequirements(t *testing.T) {
	server, err := fs.ReadFile(repository, "go.mod")
	require.NoError(t, err)
	module, err := fs.ReadFile(repository, moduleDir+"/go.mod")
	require.NoError(t, err)
	requirements := regexp.MustCompile(`\S+ v\d\S+`).FindAll(module, -1)
	if len(requirements) == 0 {
		t.Fatal("no requirement was found")
	}
	for _, requirement := range requirements {
		if !bytes.Contains(server, requirement) || bytes.Contains(requirement, []byte("arrow")) {
			t.Errorf("%s requires %s, which is Arrow or is not in the server's go.mod", moduleDir, requirement)
		}
	}
}
