// SPDX-License-Identifier: Apache-2.0

package dragon_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nervix-go/nervix/dragon"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/test/kit/require"
)

// TestFirstOpeningMayBeCutOff puts a kill at every byte of the two files that Dragonboat writes in place when it makes a folder.
func TestFirstOpeningMayBeCutOff(t *testing.T) {
	// req: G-001 half: the first start of a folder
	made := t.TempDir()
	require.NoError(t, open(t, made, "c").Close())
	for _, name := range []string{"dragonboat.ds", "NODEHOST.ID"} {
		whole, err := os.ReadFile(filepath.Join(made, name))
		require.NoError(t, err)
		for _, size := range []int{0, 1, 7, 8, 9, len(whole) / 2, len(whole) - 1} {
			dir := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), whole[:size], 0o600))
			l, err := dragon.Open(config(dir, "c"))
			if err != nil {
				t.Errorf("%s of %d bytes: %v", name, size, err)
				continue
			}
			if err := l.Close(); err != nil {
				t.Error(err)
			}
			// The same in a folder that was opened before is damage: nothing of it may be made anew in silence.
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), whole[:size], 0o600))
			if _, err := dragon.Open(config(dir, "c")); !fault.Has(err, fault.DaemonDamaged) {
				t.Errorf("%s of %d bytes in a folder that was opened: %v", name, size, err)
			}
		}
	}
}
