// SPDX-License-Identifier: Apache-2.0

package state

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// createUnnamed creates a file in dir that disappears when it is closed.
func createUnnamed(dir string) (*os.File, error) {
	return os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
}

// freeInodes returns how many more files the file system of dir can hold. ok is false if it states no limit.
func freeInodes(dir string) (free uint64, ok bool) {
	var stat unix.Statfs_t
	err := unix.Statfs(dir, &stat)
	return stat.Ffree, err == nil && stat.Files > 0
}

// allocateLocked extends the file to size bytes, and creates it if necessary.
func (b *Ballast) allocateLocked(size int64) (err error) {
	if b.file == nil {
		b.file, err = createUnnamed(b.dir)
		if err != nil {
			return err
		}
	}
	held := b.bytes.Load()
	fd := int(b.file.Fd())
	if err := unix.Fallocate(fd, 0, held, size-held); err != nil {
		return err
	}

	// Some file systems only extend the file.
	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil {
		return err
	}
	if stat.Blocks*unix.S_BLKSIZE < size {
		return errors.ErrUnsupported
	}
	return nil
}
