// SPDX-License-Identifier: Apache-2.0

package state

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// onTmpfs reports whether a file is known to be on tmpfs.
func onTmpfs(f vfs.File) bool {
	fd := f.Fd()
	if fd == vfs.InvalidFd {
		return false
	}
	var stat unix.Statfs_t
	err := unix.Fstatfs(int(fd), &stat)
	return err == nil && stat.Type == unix.TMPFS_MAGIC
}
