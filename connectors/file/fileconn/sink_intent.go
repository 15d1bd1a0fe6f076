// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/plugins/fileroot"
)

// intent keeps a note with an output file while a publication is under way, for the successor of a writer that is killed. Its errors are dropped:
// without a note half a line stays in the file, which loses nothing.
type intent interface {
	set(note []byte)
	get() []byte
	clear()
}

const (
	intentAttribute = "user.nervix.writing"
	maxNote         = 8 + sampleBytes
)

func intentOf(root *fileroot.Root, name string, f *os.File) intent {
	if _, err := unix.Fgetxattr(int(f.Fd()), intentAttribute, nil); errors.Is(err, unix.ENOTSUP) {
		return sideFile{root, filepath.Join(filepath.Dir(name), "."+filepath.Base(name)+".writing")}
	}
	return attribute{f}
}

// attribute keeps the note in an extended attribute of the file.
type attribute struct{ f *os.File }

func (a attribute) set(note []byte) { _ = unix.Fsetxattr(int(a.f.Fd()), intentAttribute, note, 0) }

// clear looks first, because even the removal of a missing attribute starts a transaction of the file system.
func (a attribute) clear() {
	if _, err := unix.Fgetxattr(int(a.f.Fd()), intentAttribute, nil); err == nil {
		_ = unix.Fremovexattr(int(a.f.Fd()), intentAttribute)
	}
}

func (a attribute) get() []byte {
	note := make([]byte, maxNote)
	n, _ := unix.Fgetxattr(int(a.f.Fd()), intentAttribute, note)
	return note[:max(n, 0)]
}

// sideFile keeps the note in a hidden file, on file systems without extended attributes.
type sideFile struct {
	root *fileroot.Root
	name string
}

func (s sideFile) set(note []byte) {
	if f, err := s.root.OpenFile(s.name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err == nil {
		_, _ = f.Write(note)
		_ = f.Close()
	}
}

func (s sideFile) clear() { _ = s.root.Remove(s.name) }

func (s sideFile) get() []byte {
	f, err := s.root.OpenFile(s.name, os.O_RDONLY, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	note := make([]byte, maxNote)
	n, _ := f.ReadAt(note, 0)
	return note[:n]
}
