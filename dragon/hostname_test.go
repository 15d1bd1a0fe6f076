// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCopyThatFollowedTheLinkSaysWhatToRemove(t *testing.T) {
	dir := t.TempDir()
	copied := filepath.Join(dir, "host")
	if err := os.Mkdir(copied, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := linkHost(dir, "host"); !strings.Contains(fmt.Sprint(err), copied+" must be a symbolic link") {
		t.Fatalf("got %v", err)
	}
	if err := os.Remove(copied); err != nil {
		t.Fatal(err)
	}
	if err := linkHost(dir, "host"); err != nil {
		t.Fatal(err)
	}
}
