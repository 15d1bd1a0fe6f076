// SPDX-License-Identifier: Apache-2.0

package process

import (
	"os"
	"strings"
	"testing"
)

func TestCheckOwner(t *testing.T) {
	data := t.TempDir()
	_ = os.Mkdir(data+"/raft", 0o700)
	if err := CheckOwner(data, os.Geteuid()); err != nil {
		t.Error(err)
	}
	if err := CheckOwner(data, os.Geteuid()+1); err == nil || !strings.Contains(err.Error(), "run: sudo -u ") {
		t.Errorf("another user: %v", err)
	}
}
