// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/file/fileconn/pack"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec/framing"
)

// maxMemberBytes exceeds the largest member that a sink writes. It bounds the time to open an
// archive that another program wrote as a single member; such a member is not verified.
const maxMemberBytes = 66 << 20

// chooseFormat compresses if the name asks for it, unless the file already holds plain text.
func (s *sink) chooseFormat() error {
	if s.format = pack.ForPath(s.path); s.format != nil {
		if ok, err := s.format.Matches(s.file); ok || err != nil {
			return err
		}
	}
	// An Avro file is verified by its header.
	if err := checkEncoding(s.file, s.framer.Kind); err != nil && s.framer.Kind != framing.Avro {
		return err
	}
	if s.format != nil {
		s.log.Warn("the output file already holds plain text, so it is not compressed; move it away to get "+s.format.Name,
			"path", s.path)
		s.format = nil
	}
	warnOfPlainText(s.log, s.path)
	return nil
}

// warnOfPlainText logs a warning if path asks for a compression that sinks do not write.
func warnOfPlainText(log *slog.Logger, path string) {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".bz2", ".xz", ".lz4", ".zip", ".br", ".snappy":
		log.Warn("the output file is plain text despite its name; only .gz and .zst are compressed", "path", path)
	}
}

// appendMembers compresses whole lines into members and returns the number of bytes written.
func (s *sink) appendMembers(text []byte, offset int64) (written int, err error) {
	for len(text) > 0 && err == nil {
		piece, n := s.firstPiece(text), 0
		n, err = s.append(s.format.Encode(piece), offset+int64(written))
		text, written = text[len(piece):], written+n
	}
	return written, err
}

// repairMembers makes the file end with an intact member and returns its new size. Decompressors
// stop at a damaged member, so nothing may be appended after one. If the intent record proves that
// the damage is an unacknowledged write, it is discarded. Anything else is saved to a separate file.
func (s *sink) repairMembers(size int64) (int64, error) {
	from, torn := max(0, size-maxMemberBytes), s.tornFrom(size)
	if torn < size {
		from = torn
	}
	end, midLine, err := s.format.LastEnd(s.file, from, size)
	switch midLine = midLine && !s.framer.Kind.Binary(); {
	case err != nil || end == size && !midLine:
		return size, err
	case end == size:
	case torn < size:
		end = max(end, torn)
	case end == 0 && from > 0:
		return size, nil
	default:
		if err := s.saveTail(end, size); err != nil {
			return size, fmt.Errorf("the %s data is damaged after byte %d, and that part cannot be moved aside: %w",
				s.format.Name, end, err)
		}
	}
	if end < size {
		if err := s.truncate(end); err != nil {
			return size, err
		}
	}
	if midLine { // another program's last line must not merge with the first row
		n, err := s.write(s.format.Encode([]byte{newline}), end)
		if end += int64(n); err != nil {
			return end, err
		}
	}
	return end, s.file.Sync()
}

// saveTail copies the end of the file to a hidden file beside it.
func (s *sink) saveTail(from, size int64) error {
	dir, base := filepath.Split(s.name)
	name := filepath.Join(dir, fmt.Sprint(".", base, ".", osclock.UTC().NS(), damagedSuffix))
	f, err := s.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, io.NewSectionReader(s.file, from, size-from))
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, s.root.Remove(name))
	}
	s.warnOfSavedTail(name)
	return nil
}

// damagedSuffix ends the name of a file that saveTail has written.
const damagedSuffix = ".damaged"

func (s *sink) warnOfSavedTail(name string) {
	s.request.Warnings.Set("damaged "+s.path, fmt.Sprintf("%s may lack rows: incomplete or corrupt %s data was moved "+
		"from its end to %s; to clear this warning, delete that file and restart the domain",
		s.path, s.format.Name, s.root.Path(name)))
}

// recallSavedTail repeats the warning of an earlier sink if the file that it has saved still exists.
func (s *sink) recallSavedTail() {
	dir := filepath.Dir(s.name)
	names, _ := s.root.Names(dir) // a sink needs no permission to list its directory
	saved := regexp.MustCompile(`^\.\d+` + regexp.QuoteMeta(damagedSuffix) + `$`)
	for _, name := range slices.Backward(names) {
		rest, ok := strings.CutPrefix(name, "."+filepath.Base(s.name))
		if ok && saved.MatchString(rest) {
			s.warnOfSavedTail(filepath.Join(dir, name))
			return
		}
	}
}

// finishEmpty writes an empty member if there were no rows: a file of zero bytes is no valid archive.
func (s *sink) finishEmpty() {
	if s.format == nil || s.lock == nil {
		return
	}
	if info, err := s.file.Stat(); err == nil && info.Size() == 0 {
		_, _ = s.write(s.format.Encode(nil), 0) // a failure loses no row
	}
}
