// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"syscall"
)

// identity is how a file is found again: device, inode, birth and the hash of its first bytes. How many were hashed is part of it, so a
// file that grows keeps its identity. The birth tells a file from a later one that got its inode; it is 0 where the file system keeps none, and
// where the identity is from a version that did not look.
//
//	0  u32 device   4  u32 path tag   8  u64 inode   16  u32 hashed bytes   20  32 bytes SHA-256   52  i64 birth, ns
type identity struct {
	dev, ino uint64
	hashed   uint32
	sum      [sha256.Size]byte
	born     int64
	// emptied is since when a file without bytes has had none, in ns of UTC; else 0. It is stored in place of the hash, with zeros behind it.
	emptied int64
	// tag identifies the path under which the file was read, where no name is stored; 0 if unknown.
	// Version 0.2 reads it as part of the device number and so recognizes the file by content.
	tag pathTag
	// body reveals edits before the position, and is zero for small files. See putBody for its stored form.
	body rawPrefix
}

// pathTag is a nonzero hash of a path relative to the root.
type pathTag uint32

func tagOf(name string) pathTag { return pathTag(max(1, crc32.Checksum([]byte(name), castagnoli))) }

const (
	birthlessBytes = 52
	identityBytes  = 60
	hashedBytes    = 1 << 10
	// shortSumBytes is how much of the hash is stored beside a body, and therefore how much is compared.
	shortSumBytes = 12
)

func identityOf(f *input, hashed int64) (identity, error) {
	var id identity
	info, err := f.Stat()
	if err != nil {
		return id, err
	}
	dev, ino := numbers(info)
	if ino == 0 {
		return id, errors.New("the file system does not provide inode numbers")
	}
	head, err := headOf(f, hashed)
	if err != nil {
		return id, err
	}
	id = identity{dev: dev, ino: ino, hashed: uint32(hashed), sum: hashOf(head), born: birth(f.raw)}
	if info.Size() == 0 && hashed == 0 {
		id.emptied = max(id.born, info.ModTime().UnixNano())
	}
	return id, nil
}

// numbers are device and inode; both are 0 where the system tells none.
func numbers(info os.FileInfo) (dev, ino uint64) {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return uint64(uint32(st.Dev)), st.Ino
	}
	return 0, 0
}

func hashOf(head []byte) [sha256.Size]byte { return sha256.Sum256(head) }

// headOf reads exactly the first bytes.
func headOf(f io.ReaderAt, size int64) ([]byte, error) {
	head := make([]byte, size)
	_, err := io.ReadFull(io.NewSectionReader(f, 0, size), head)
	return head, err
}

func (id identity) bytes() []byte {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, identityBytes), uint64(id.tag)<<32|id.dev)
	b = binary.LittleEndian.AppendUint64(b, id.ino)
	if id.body.Size > 0 && id.hashed == hashedBytes {
		id.putBody()
	}
	b = binary.LittleEndian.AppendUint32(b, id.hashed)
	if id.emptied != 0 {
		clear(id.sum[:])
		binary.LittleEndian.PutUint64(id.sum[:], uint64(id.emptied))
	}
	b = append(b, id.sum[:]...)
	return binary.LittleEndian.AppendUint64(b, uint64(id.born))
}

// putBody stores the body in the fields of the hash. Version 0.4 accepts no longer identity. It reads
// this form as one without hashed bytes, and verifies only the position.
//
//	16  12 zero bytes   28  i64 body size   36  u32 body CRC-32C   40  the first 12 bytes of the SHA-256
func (id *identity) putBody() {
	var packed [sha256.Size]byte
	binary.LittleEndian.PutUint64(packed[8:], uint64(id.body.Size))
	binary.LittleEndian.PutUint32(packed[16:], id.body.Sum)
	copy(packed[20:], id.sum[:shortSumBytes])
	id.hashed, id.sum = 0, packed
}

// takeBody reverses putBody. It leaves any other identity unchanged.
func (id *identity) takeBody() {
	packed := id.sum
	size := int64(binary.LittleEndian.Uint64(packed[8:]))
	if id.hashed != 0 || binary.LittleEndian.Uint64(packed[:]) != 0 || size <= 0 {
		return
	}
	id.body = rawPrefix{size, binary.LittleEndian.Uint32(packed[16:])}
	id.hashed = hashedBytes
	clear(id.sum[:])
	copy(id.sum[:], packed[20:])
}

func parseIdentity(b []byte) (id identity, ok bool) {
	if len(b) != identityBytes && len(b) != birthlessBytes {
		return id, false
	}
	id.dev, id.tag = uint64(binary.LittleEndian.Uint32(b)), pathTag(binary.LittleEndian.Uint32(b[4:]))
	id.ino = binary.LittleEndian.Uint64(b[8:])
	id.hashed = binary.LittleEndian.Uint32(b[16:])
	copy(id.sum[:], b[20:])
	id.takeBody()
	if id.hashed == 0 && id.sum != hashOf(nil) {
		id.emptied, id.sum = int64(binary.LittleEndian.Uint64(b[20:])), hashOf(nil)
	}
	if len(b) == identityBytes {
		id.born = int64(binary.LittleEndian.Uint64(b[birthlessBytes:]))
	}
	return id, id.hashed <= hashedBytes
}

// inode reports whether both identify the same file, allowing for inode reuse.
func (id identity) inode(other identity) bool {
	return id.dev == other.dev && id.ino == other.ino && (id.born == other.born || id.born == 0 || other.born == 0)
}

// fits reports whether f contains what was read up to a position. It ignores device, inode and
// creation time, which change with a remount or restore but survive overwriting. It also ignores
// anything after the position.
func (id identity) fits(f io.ReaderAt, at position) (bool, error) {
	if !at.checked || int64(id.hashed) <= at.end {
		head, err := headOf(f, int64(id.hashed))
		sum := hashOf(head)
		if err != nil || !bytes.Equal(sum[:shortSumBytes], id.sum[:shortSumBytes]) {
			return false, unlessShort(err)
		}
	}
	return at.standsIn(f)
}

// telling reports whether fits compares any bytes and can therefore distinguish files.
func (id identity) telling(at position) bool { return at.checked || id.hashed > 0 }

// age orders rotated files: the birth, in ns of UTC, or 0 where it is not known. A file from a backup is born when it is restored, but keeps the
// time of its last change. The age of a compressed file may lie behind the birth of its successor, so there names decide.
func age(born int64, info os.FileInfo) int64 { return min(born, info.ModTime().UnixNano()) }

// recognize returns the identity of f and where to resume. why is set if a stored position does not
// apply.
func recognize(f *input, size int64, given, pos []byte) (id identity, at position, why string, err error) {
	if id, err = identityOf(f, min(size, hashedBytes)); err != nil || len(given) == 0 {
		return id, position{}, "", err
	}
	known, ok := parseIdentity(given)
	if !ok {
		return id, position{}, foreignIdentity, nil
	}
	if at, ok = parsePosition(pos); !ok && len(pos) > 0 {
		return id, position{}, foreignPosition, nil
	}
	fits, err := known.fits(f, at)
	switch {
	case err != nil:
	case fits && known.inode(id): // a file that grows keeps its identity
		id, err = identityOf(f, min(size, int64(known.hashed)))
		return id, at, "", err
	case fits && known.telling(at):
		return id, at, "", nil
	case !known.inode(id):
		why = anotherFile
	case at.end > size:
		why = shorterThan(size, at.place)
	default:
		why = errRewritten.Error()
	}
	return id, position{}, why, err
}

// Why reading begins anew.
const (
	anotherFile     = "another file is at this path"
	foreignPosition = "the stored position was written by another connector"
	foreignIdentity = "the stored identity was written by another connector"
)

func shorterThan(size int64, at place) string {
	return fmt.Sprintf("the file has %d bytes and is shorter than the position %d", size, at.end)
}
