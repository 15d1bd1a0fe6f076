// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAFrozenLeaseHolderIsBypassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := t.TempDir() + "/out"
		lock := func(when string, leased bool, want error) (*fileLock, *os.File) {
			f, err := os.Create(path)
			if err != nil {
				t.Fatal(err)
			}
			l, err := lockFile(t.Context(), f, leased)
			t.Cleanup(func() { l.release(); _ = f.Close() })
			if err != want {
				t.Fatalf("%s: %v, want %v", when, err, want)
			}
			return l, f
		}
		_, f := lock("free", false, nil)
		lock("the holder has no lease", true, errLocked)
		_ = f.Close()

		holder, f := lock("free again", true, nil)
		lock("the holder runs", true, errLocked)
		holder.release() // its locks stay, as in a frozen process
		lock("the successor has no lease", false, errLocked)
		frozen := sink{file: f, lock: holder, fence: func() error {
			lock("the holder froze between its lease check and a truncation", true, errLocked)
			return nil
		}}
		if err := frozen.truncate(0); err != nil {
			t.Fatal(err)
		}
		lock("the holder is frozen", true, nil)
		lock("the successor runs", true, errLocked)
		_ = f.Close()
		time.Sleep(2 * heartbeatInterval)
		lock("the successor has taken the flock", false, errLocked)
	})
}
