// SPDX-License-Identifier: Apache-2.0

// Package filesums tells files that were rewritten between two runs from those that have only grown, or
// were renamed or rotated. It compares checksums of their whole earlier content.
package filesums

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/fileroot/rotation"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// clockGrain is the coarsest resolution of the times of a file system.
const clockGrain = 2 * time.Second

// A File is the state of a file at some time. It is stored as JSON.
type File struct {
	Name string // relative to the root
	// Target is the name without links, if that differs.
	Target string `json:",omitempty"`
	Size   int64
	Sum    uint64 // XXH3 of the bytes as stored
	Inode  uint64
	// Changed is the ctime in Unix nanoseconds, which programs cannot set back. It is 0 if it was so
	// recent that another write could get the same time.
	Changed int64
}

// A Source is the path or glob of a table.
type Source struct {
	// Root is an absolute directory, and Pattern is relative to it.
	Root, Pattern string
	// Whole files are read again if they grow. Parquet files are also read again if they are renamed.
	Whole, Parquet bool
}

// A Result is what has become of the files of a source.
type Result struct {
	// Files describes them as they are now.
	Files []File
	// Rewritten names a file whose earlier rows are outdated or would be read twice, or is empty.
	Rewritten string
	// Departed counts the files of a glob that were removed. It includes rotated CSV files, because a
	// backup such as sales.csv.old cannot always be told from a rotation.
	Departed int
	// Missing reports that the only file of a source without a glob is gone. It stays among Files, so
	// that it counts as rewritten if it returns with other content.
	Missing bool
}

// comparison is one call of Compare.
type comparison struct {
	Source
	root *fileroot.Root
	// present has the names that match now, and intact those of them that have kept their content.
	present, intact map[string]bool
	// byInode and bySum have the matching files that are new, or have new content.
	byInode, bySum map[uint64]File
	listings       map[string][]string
	// buffer is for reading. It is larger than that of io.Copy, which saves system calls.
	buffer []byte
}

// Compare compares an earlier Result.Files with the files that now have the given names. An unreadable
// file counts as unchanged, because its source reads nothing from it either.
func (s Source) Compare(before []File, names []string) (r Result) {
	root, err := fileroot.Open(s.Root, s.Root, nil)
	if err != nil {
		return Result{Files: before}
	}
	defer root.Close()
	c := comparison{
		Source: s, root: root, present: map[string]bool{}, intact: map[string]bool{},
		byInode: map[uint64]File{}, bySum: map[uint64]File{}, listings: map[string][]string{},
		buffer: make([]byte, 256<<10),
	}

	// Set aside the files that still start with their earlier content.
	displaced := map[string]File{}
	for _, f := range before {
		if f.Size > 0 && fileroot.Match(s.Pattern, f.Name) {
			displaced[f.Name] = f
		}
	}
	for _, name := range names {
		c.present[name] = true
		old, known := displaced[name]
		now, extends, err := c.measure(name, old)
		switch {
		case err != nil && !known:
			continue
		case err != nil:
			now = old
			delete(displaced, name)
		case known && extends:
			c.intact[name] = true
			delete(displaced, name)
		default:
			c.byInode[now.Inode] = now
			c.bySum[now.Sum] = now
		}
		r.Files = append(r.Files, now)
	}

	// Look for the content of the others wherever the source would resume it.
	moved := map[string]bool{}
	for name, old := range displaced {
		to := c.successor(old)
		if to != "" && c.present[name] && !c.present[to] && c.isEditedCopy(name, to) {
			to = ""
		}
		moved[name] = to != ""
		if to != "" && !c.present[to] && isCSV(name) {
			r.Departed++
		}
	}
	for _, old := range before {
		if _, ok := displaced[old.Name]; !ok || moved[old.Name] {
			continue
		}
		// Rotation deletes the oldest copy by renaming the next one over it.
		_, expired := rotation.Original(old.Name, func(name string) bool { return moved[name] })
		_, copied := c.bySum[old.Sum]
		if !expired && (c.present[old.Name] || copied && c.Parquet) {
			r.Rewritten = cmp.Or(r.Rewritten, old.Name)
		} else if old.Name == s.Pattern {
			r.Missing = true
			r.Files = append(r.Files, old)
		} else {
			r.Departed++
		}
	}
	return r
}

// Grown reports whether the names or sizes differ from those of before. It reads no file.
func (s Source) Grown(before []File, names []string) bool {
	return !slices.EqualFunc(before, names, func(f File, name string) bool {
		info, err := os.Stat(filepath.Join(s.Root, name))
		return err == nil && f.Name == name && f.Size == info.Size()
	})
}

// measure returns the state of a file, and whether it is old with at most further rows appended.
func (c *comparison) measure(name string, old File) (now File, extends bool, err error) {
	f, err := c.root.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return now, false, err
	}
	defer f.Close()
	var stat unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &stat); err != nil {
		return now, false, err
	}
	now = File{Name: name, Size: stat.Size, Sum: old.Sum, Inode: stat.Ino, Changed: stat.Ctim.Nano()}
	if target, _ := c.root.Resolve(name); target != name {
		now.Target = target
	}

	// Every write changes the ctime, so a file with the same metadata need not be read.
	if now == old && old.Changed != 0 {
		return now, true, nil
	}
	if osclock.UTC().NS()-now.Changed < int64(clockGrain) {
		now.Changed = 0
	}

	// One pass yields both checksums: that of the earlier length, and that of the whole file.
	hash := xxh3.New()
	shared, err := c.hashRange(hash, f, 0, min(old.Size, stat.Size))
	if err != nil {
		return now, false, err
	}
	extends = shared == old.Size && hash.Sum64() == old.Sum
	added, err := c.hashRange(hash, f, shared, stat.Size)
	now.Size = shared + added
	now.Sum = hash.Sum64()
	if extends && added > 0 && (c.Whole || c.Parquet || isCSV(name) && continuesLine(f, shared)) {
		extends = false
	}
	return now, extends, err
}

func isCSV(name string) bool {
	return slices.Contains([]string{".csv", ".tsv", ".tab", ".psv"}, strings.ToLower(filepath.Ext(name)))
}

// continuesLine reports whether an offset lies inside a line, as when a last row "a,1" became "a,10".
func continuesLine(f io.ReaderAt, offset int64) bool {
	var around [2]byte
	_, err := f.ReadAt(around[:], offset-1)
	return err == nil && !strings.ContainsAny(string(around[:]), "\r\n\x00") // a newline of UTF-16 has a NUL
}

// successor returns the name to which a file was renamed, rotated or compressed, or "".
func (c *comparison) successor(old File) string {
	if c.Parquet {
		return ""
	}
	if renamed, ok := c.byInode[old.Inode]; ok && renamed.Name != old.Name && c.startsWith(renamed.Name, old) {
		return renamed.Name
	}
	dir := filepath.Dir(old.Name)
	// A link such as current.log is rotated by pointing it at the next file.
	if target, _ := c.root.Resolve(old.Name); old.Target != "" && target != old.Target {
		if filepath.Ext(old.Name) == ".log" && c.startsWith(old.Target, old) {
			return old.Target
		}
	} else if old.Target != "" {
		old.Name = old.Target
		dir = filepath.Dir(old.Name)
	}
	if _, listed := c.listings[dir]; !listed {
		c.listings[dir], _ = c.root.Names(dir) // a directory that is gone has no successor
	}
	original, _ := rotation.Original(old.Name, func(name string) bool { return c.present[name] })
	// Each candidate starts with the stem of the original, and the listing is sorted.
	stem := filepath.Base(old.Name)
	if c.present[original] {
		stem = filepath.Base(original)
	}
	stem = strings.TrimSuffix(stem, filepath.Ext(stem))
	first, _ := slices.BinarySearch(c.listings[dir], stem)
	for _, base := range c.listings[dir][first:] {
		if !strings.HasPrefix(base, stem) {
			break
		}
		name := filepath.Join(dir, base)
		plain, _ := rotation.PlainName(name)
		related := plain == old.Name || rotation.Counter(old.Name, name) != "" ||
			c.present[original] && rotation.Counter(original, name) != ""
		if related && name != old.Name && !c.intact[name] && c.startsWith(name, old) {
			return name
		}
	}
	return ""
}

// startsWith reports whether a file starts with the content of old, which may have been compressed since.
func (c *comparison) startsWith(name string, old File) bool {
	f, err := c.root.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	var content io.Reader = f
	_, wasPacked := rotation.PlainName(old.Name)
	if _, packed := rotation.PlainName(name); packed && !wasPacked {
		content = textstream.NewReader(f)
	}
	hash := xxh3.New()
	_, err = io.CopyN(hash, content, old.Size)
	return err == nil && hash.Sum64() == old.Sum
}
