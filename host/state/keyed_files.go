// SPDX-License-Identifier: Apache-2.0

package state

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble would write a delta to its log, copy it to a memtable and write it again to a table, although
// the next merge deletes it. Large deltas are therefore appended to a file that all streams share, and
// the database gets a pointer. The file is fsynced first, so a durable pointer always has its delta.
//
// A file is removed when its deltas have been merged and no reader needs them. Files are never written
// again after a restart, and Open removes those that no unmerged delta points to.
const (
	deltaFilePrefix = "deltas-"
	// A round uses the file, which costs a second fsync, if its deltas of at least minFiledDelta add up
	// to minFiledRound.
	minFiledDelta = 8 << 10
	minFiledRound = 64 << 10
	// deltaFileBytes is the size at which the next file is started.
	deltaFileBytes = 16 << 20
	// maxDeltaFileAge is the number of newer files after which the streams in a file are merged early.
	// Otherwise one slow stream could keep all that the others write during a mergeInterval.
	maxDeltaFileAge = 16
)

func deltaFileName(number uint64) string { return fmt.Sprintf("%s%016x.blob", deltaFilePrefix, number) }

func (d *keyedDB) deltaFilePath(number uint64) string {
	return d.fs.PathJoin(d.dir, deltaFileName(number))
}

// deltaFile is a file of deltas. Its mutable fields are guarded by keyedDB.mu.
type deltaFile struct {
	number uint64
	size   uint64
	refs   int // held by streams, snapshots and the commit in progress
}

// fileUse is a stream's reference to a file. last is the sequence of its newest delta there.
type fileUse struct {
	file *deltaFile
	last uint64
}

// deltaPointer locates a delta in a file. The zero value stands for a delta in the database.
type deltaPointer struct {
	file, offset, size uint64
	checksum           uint32
}

// A stored pointer starts with pointerTag, which is not the version of any delta.
const (
	pointerTag   = 0
	pointerBytes = 29
)

func (p deltaPointer) encode() []byte {
	b := append(make([]byte, 0, pointerBytes), pointerTag)
	for _, n := range [...]uint64{p.file, p.offset, p.size} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return binary.LittleEndian.AppendUint32(b, p.checksum)
}

func parseDeltaPointer(b []byte) (p deltaPointer, ok bool) {
	if len(b) != pointerBytes || b[0] != pointerTag {
		return p, false
	}
	le := binary.LittleEndian
	return deltaPointer{le.Uint64(b[1:]), le.Uint64(b[9:]), le.Uint64(b[17:]), le.Uint32(b[25:])}, true
}

// fileDeltas makes the large deltas of a round durable in a file, if that is worthwhile, and sets their
// pointers. Unless the file is nil, the caller must release it, even after an error.
func (d *keyedDB) fileDeltas(round []*deltaRequest) (*deltaFile, error) {
	round = slices.DeleteFunc(slices.Clone(round), func(r *deltaRequest) bool { return len(r.delta) < minFiledDelta })
	var size uint64
	for _, r := range round {
		size += uint64(len(r.delta))
	}
	if size < minFiledRound {
		return nil, nil
	}
	if err := d.enableFiles(); err != nil {
		return nil, err
	}
	file, start := d.reserveFile(size)
	f, err := d.fs.OpenReadWrite(d.deltaFilePath(file.number), vfs.WriteCategoryUnspecified)
	if err != nil {
		return file, err
	}
	offset := start
	for _, r := range round {
		r.pointer = deltaPointer{file.number, offset, uint64(len(r.delta)), checksum(r.delta)}
		_, failed := f.WriteAt(r.delta, int64(offset))
		err, offset = cmp.Or(err, failed), offset+r.pointer.size
	}
	if err = errors.Join(err, f.SyncData(), f.Close()); err == nil && start == 0 {
		err = syncDir(d.fs, d.dir)
	}
	return file, err
}

// reserveFile returns a reference to the file for the next size bytes, and their offset.
func (d *keyedDB) reserveFile(size uint64) (file *deltaFile, offset uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if file = d.mu.file; file == nil || file.refs == 0 || file.size >= deltaFileBytes {
		d.mu.lastDeltaFile++
		file = &deltaFile{number: d.mu.lastDeltaFile}
		d.mu.file = file
		for _, st := range d.mu.streams {
			d.wantMergeLocked(st, len(st.files) > 0 && st.readers == 0 && st.files[0].file.number+maxDeltaFileAge < file.number)
		}
	}
	offset, file.size, file.refs = file.size, file.size+size, file.refs+1
	return file, offset
}

// useFileLocked records that the stream's newest delta is in a file.
func (st *stream) useFileLocked(file *deltaFile, sequence uint64) {
	if n := len(st.files); n == 0 || st.files[n-1].file != file {
		st.files = append(st.files, fileUse{file: file})
		file.refs++
	}
	st.files[len(st.files)-1].last = sequence
}

// takeFilesLocked removes the stream's references to the files that have none of its deltas after a
// sequence number. The caller must release them.
func (st *stream) takeFilesLocked(sequence uint64) (files []*deltaFile) {
	for ; len(st.files) > 0 && st.files[0].last <= sequence; st.files = st.files[1:] {
		files = append(files, st.files[0].file)
	}
	return files
}

// releaseFiles drops one reference to each file, and removes those that have no other.
func (d *keyedDB) releaseFiles(files ...*deltaFile) {
	for _, file := range files {
		d.mu.Lock()
		file.refs--
		unused := file.refs == 0
		d.mu.Unlock()
		if unused {
			_ = d.fs.Remove(d.deltaFilePath(file.number)) // the freezer reports failures
		}
	}
}

// readDelta returns the ownership epoch and a copy of the delta that a value of the database stands for.
// The copy overwrites buffer if it fits. A file that the value points to must be referenced, or else the
// read may fail.
func (d *keyedDB) readDelta(value, buffer []byte) (epoch uint64, delta []byte, err error) {
	if len(value) < 8 {
		return 0, nil, errors.New("its entry is truncated")
	}
	epoch = binary.LittleEndian.Uint64(value)
	p, ok := parseDeltaPointer(value[8:])
	if !ok {
		return epoch, append(buffer[:0], value[8:]...), nil
	}
	f, err := d.fs.Open(d.deltaFilePath(p.file))
	if err != nil {
		return 0, nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, nil, err
	}
	if size := uint64(info.Size()); p.offset > size || p.size > size-p.offset {
		return 0, nil, fmt.Errorf("%s is truncated", deltaFileName(p.file))
	}
	delta = slices.Grow(buffer[:0], int(p.size))[:p.size]
	if _, err := io.ReadFull(io.NewSectionReader(f, int64(p.offset), int64(p.size)), delta); err != nil {
		return 0, nil, err
	}
	if checksum(delta) != p.checksum {
		return 0, nil, fmt.Errorf("%s has a wrong checksum at offset %d", deltaFileName(p.file), p.offset)
	}
	return epoch, delta, nil
}
