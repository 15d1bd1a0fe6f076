// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/connectors/file/fileconn/unpack"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/fileroot/rotation"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// folder is where a followed file has its name, and where rotation leaves the files that had it before.
type folder struct {
	root *fileroot.Root
	name string // of the followed file, below root
	// resuming may be nil.
	resuming *resuming
	// framing is that of the files that are opened.
	framing framing.Kind
}

// home is where the file is rotated: beside its target if the name is a link into another folder, as the logs of containers are.
func (d folder) home() folder {
	target, err := d.root.Resolve(d.name)
	if err != nil || target == d.name {
		return d
	}
	if dir, err := d.root.Resolve(filepath.Dir(d.name)); err != nil || dir == filepath.Dir(target) {
		return d
	}
	d.name = target
	return d
}

// errChanging says that files changed their names while they were looked at.
var errChanging = errors.New("files in its directory keep being renamed")

// open opens a file by name; it must be regular.
func (d folder) open(name string) (*input, fs.FileInfo, error) {
	f, err := d.root.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = errNotRegular
	}
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	in := &input{raw: f, framing: d.framing}
	format, err := detect(f, d.framing) // an error recurs in checkEncoding
	// Only the name identifies an archive whose magic number has not been written yet.
	in.compressed = format.Compressed() || info.Size() == 0 && packedName(name)
	if in.compressed || err == nil && format != textstream.UTF8 {
		in.unpacked = unpack.New(f)
		in.unpacked.Interrupted, in.unpacked.Framing = d.resuming.givenUp, d.framing
	}
	return in, info, nil
}

var errNotRegular = errors.New("it is not a regular file")

// beside is one file of the folder at one moment.
type beside struct {
	name string
	info fs.FileInfo
	// current says that it is what the path names.
	current bool
}

// snapshot lists the regular files of the folder as they were at one moment: it looks until two looks agree. The path comes first; it is left
// out while it is missing.
func (d folder) snapshot() ([]beside, error) {
	var before []beside
	for range 20 {
		now, err := d.list()
		if err != nil {
			return nil, err
		}
		if before != nil && sameFiles(before, now) {
			return withoutTwins(now), nil
		}
		before = now
	}
	return nil, errChanging
}

func sameFiles(before, now []beside) bool {
	return slices.EqualFunc(before, now, func(a, b beside) bool { return a.name == b.name && os.SameFile(a.info, b.info) })
}

func (d folder) list() ([]beside, error) {
	names, err := d.root.Names(filepath.Dir(d.name))
	if err != nil {
		return nil, err
	}
	all := []beside{}
	if info, err := os.Stat(d.root.Path(d.name)); err == nil && info.Mode().IsRegular() {
		all = append(all, beside{d.name, info, true})
	}
	for _, n := range names {
		n = filepath.Join(filepath.Dir(d.name), n)
		if info, err := os.Lstat(d.root.Path(n)); err == nil && info.Mode().IsRegular() && n != d.name {
			all = append(all, beside{n, info, false})
		}
	}
	return all, nil
}

// look opens a file of a snapshot; errChanging if the name has moved on to another.
func (d folder) look(b beside) (*input, fs.FileInfo, error) {
	f, info, err := d.open(b.name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil, errChanging
	case err != nil:
		return nil, nil, err
	case !os.SameFile(info, b.info):
		return nil, nil, errors.Join(errChanging, f.Close())
	}
	return f, info, nil
}

// number is a counter that grows with the age of the file; dates grow with its youth.
var number = regexp.MustCompile(`^[-._][0-9]{1,3}$`)

// inOrder compares names by the age of their files: negative when a is the older one. The path itself has the youngest.
func (d folder) inOrder(a, b string) int {
	if a == d.name || b == d.name {
		return cmp.Compare(btoi(a == d.name), btoi(b == d.name))
	}
	x, y := d.counter(a), d.counter(b)
	if number.MatchString(x) && number.MatchString(y) {
		n, _ := strconv.Atoi(x[1:])
		m, _ := strconv.Atoi(y[1:])
		return cmp.Compare(m, n)
	}
	return cmp.Compare(x, y)
}

// oldestFirst sorts rotated files. The one at the path is last, although under copytruncate it was born first.
func (d folder) oldestFirst(files []opened) {
	byName := slices.ContainsFunc(files, func(o opened) bool { return packedName(o.name) })
	slices.SortStableFunc(files, func(a, b opened) int {
		if byName || a.current || b.current || a.age == b.age {
			return d.inOrder(a.name, b.name)
		}
		return cmp.Compare(a.age, b.age)
	})
}

// follows says whether a file had the path after another, whose name is empty if it is gone. One that cannot be told from an older one does.
func (d folder) follows(o opened, name string, age int64) bool {
	if name != "" && (o.age == age || d.namesDecide(name, o.name)) {
		return d.inOrder(name, o.name) < 0
	}
	return o.age >= age
}

// namesDecide says that the times of two files do not tell their order, and their names do.
func (d folder) namesDecide(rotated, other string) bool {
	return (packedName(rotated) || packedName(other)) && d.counter(rotated) != ""
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// rotated reports whether name is that of a rotated copy of the path, and not the output of an emitter.
func (d folder) rotated(name string) bool {
	return d.counter(name) != "" && !isOutput(d.root.Path(name))
}

// counter returns what rotation has added to the path to make name, or "".
func (d folder) counter(name string) string { return rotation.Counter(d.name, name) }

// startsLike says whether f begins with the bytes.
func startsLike(f io.ReaderAt, head []byte) bool {
	got, err := headOf(f, int64(len(head)))
	return err == nil && string(got) == string(head)
}
