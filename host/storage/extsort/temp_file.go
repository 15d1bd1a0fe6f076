// SPDX-License-Identifier: Apache-2.0

package extsort

import (
	"errors"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// A TempFile leaves the smaller of these two amounts of disk space free on any disk.
const (
	reservedBytes   = 1 << 30
	reservedPercent = 2
)

// storeHeadroomBytes is how much earlier than the writers of a store a TempFile on its disk fails.
// It exceeds the margin at which lagging views stop.
const storeHeadroomBytes = 64 << 20

var errDiskFull = errors.New("the disk is nearly full")

// ErrorCode returns the code with which a statement reports an error of its temporary files.
func ErrorCode(err error) fault.Code {
	if errors.Is(err, errDiskFull) || errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return fault.StateDiskFull
	}
	return fault.QueryMemory
}

// protectedStores is a set of *protectedStore. Like the temporary directory, it belongs to the process.
var protectedStores sync.Map

type protectedStore struct {
	dir           unix.Stat_t
	checkHeadroom func(bytes int) error
}

// ProtectStore makes the temporary files on the file system of dir leave room for the store there,
// until release is called. checkHeadroom must fail if the store cannot spare that many bytes.
func ProtectStore(dir string, checkHeadroom func(bytes int) error) (release func()) {
	store := &protectedStore{checkHeadroom: checkHeadroom}
	if unix.Stat(dir, &store.dir) == nil { // a store in memory has no directory
		protectedStores.Store(store, nil)
	}
	return func() { protectedStores.Delete(store) }
}

// A TempFile is an unlinked file in the temporary directory, so a crash leaves nothing behind.
type TempFile struct {
	file *os.File
	stat unix.Stat_t
}

// CreateTempFile returns an empty file, which the caller must close.
func CreateTempFile() (*TempFile, error) {
	file, err := os.CreateTemp("", "nervix-sort-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	f := &TempFile{file: file}
	if err := unix.Fstat(int(file.Fd()), &f.stat); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return f, nil
}

// Write appends data. It fails instead of writing into the reserved space of the disk.
func (f *TempFile) Write(data []byte) (int, error) {
	var disk unix.Statfs_t
	if err := unix.Fstatfs(int(f.file.Fd()), &disk); err == nil && disk.Blocks > 0 {
		free, total := disk.Bavail*uint64(disk.Bsize), disk.Blocks*uint64(disk.Bsize)
		if free < uint64(len(data))+min(reservedBytes, total/100*reservedPercent) {
			return 0, errDiskFull
		}
	}
	for key := range protectedStores.Range {
		store := key.(*protectedStore)
		if store.dir.Dev == f.stat.Dev && store.checkHeadroom(len(data)+storeHeadroomBytes) != nil {
			return 0, errDiskFull
		}
	}
	return f.file.Write(data)
}

// ReadAt implements io.ReaderAt.
func (f *TempFile) ReadAt(data []byte, offset int64) (int, error) { return f.file.ReadAt(data, offset) }

// Close frees the disk space.
func (f *TempFile) Close() {
	_ = f.file.Close() // its contents are no longer needed
}
