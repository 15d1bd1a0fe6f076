// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"hash/crc32"
	"io"
	"slices"
)

// rawPrefix is the length and CRC-32C of the leading bytes of a compressed file as stored.
//
// An archive's checksum comes after the data and does not locate an error. Until it is verified,
// equal text just before a position therefore does not prove that a replacement has the same text
// earlier on. The position only applies to a file with the same compressed bytes: a completed
// download resumes, and an intact copy of a corrupt archive is read from its start.
type rawPrefix struct {
	Size int64
	Sum  uint32
}

// hashAhead is how far the prefix extends beyond what was decoded, so that it is rarely stored.
const hashAhead = 8 << 20

// Write extends the prefix.
func (r *rawPrefix) Write(p []byte) (int, error) {
	r.Size, r.Sum = r.Size+int64(len(p)), crc32.Update(r.Sum, castagnoli, p)
	return len(p), nil
}

// startOf reports whether f starts with the prefix.
func (r *rawPrefix) startOf(f *input) (bool, error) {
	if r.Size == 0 {
		return true, nil
	}
	var got rawPrefix
	_, err := io.Copy(&got, io.NewSectionReader(f.raw, 0, r.Size))
	return got == *r, err
}

// trackArchive updates m.unverified after a read and reports whether it changed.
func (m *member) trackArchive() (changed bool, err error) {
	if !m.file.compressed {
		return false, nil
	}
	before := m.unverified
	if lack := m.file.unpacked.Consumed() - before.Size; m.file.unpacked.Verified() {
		m.unverified = rawPrefix{}
	} else if lack > 0 && m.last.end > 0 {
		_, err = io.Copy(&m.unverified, io.NewSectionReader(m.file.raw, before.Size, lack+hashAhead))
	}
	return m.unverified != before, err
}

// admitRepaired admits the intact copy of a rotated archive. Its name does not match, so it is
// recognized by how its content starts.
func (s *scan) admitRepaired(m *member) {
	if m.departure == nil || !m.lost() || m.unverified.Size == 0 {
		return
	}
	for _, one := range slices.Backward(m.departure.rotations) {
		if s.claimed[one.inode()] || s.matching.has(one) {
			continue
		}
		if f, _, err := s.look(one); err == nil {
			same, _ := m.id.fits(f, position{})
			if _ = f.Close(); same && s.admitRotated(m.name, m.home, one) {
				s.overwrite(m)
				return
			}
		}
	}
}
