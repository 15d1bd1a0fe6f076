// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// maxMatches leaves each file that matches room for a predecessor that is still read.
const maxMatches = sdk.MaxPartitions / 2

var errTooMany = fmt.Errorf(
	"more than %d files match; move some away, or split them among ingestors with narrower globs", maxMatches)

// inode names a file while it exists.
type inode struct{ dev, ino uint64 }

func (b beside) inode() inode {
	dev, ino := numbers(b.info)
	return inode{dev, ino}
}

// listing is regular files in order of name.
type listing struct {
	all []beside
	// byInode has the first name of each file.
	byInode map[inode]beside
	// dangling lists the links whose target is missing.
	dangling []string
}

// listingOf looks at sorted names. What is no regular file is left out; what cannot be looked at is told to failed.
func listingOf(root *fileroot.Root, names []string, stat func(string) (fs.FileInfo, error), failed func(string, error)) listing {
	l := listing{all: make([]beside, 0, len(names)), byInode: make(map[inode]beside, len(names))}
	for _, name := range names {
		info, err := stat(root.Path(name))
		if err != nil && !missing(err) {
			failed(name, err)
		} else if err != nil {
			if _, err := os.Readlink(root.Path(name)); err == nil {
				l.dangling = append(l.dangling, name)
			}
		}
		if err != nil || !info.Mode().IsRegular() {
			continue
		}
		one := beside{name: name, info: info}
		l.all = append(l.all, one)
		if !l.has(one) {
			l.byInode[one.inode()] = one
		}
	}
	return l
}

func missing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

func (l listing) has(file beside) bool {
	_, ok := l.byInode[file.inode()]
	return ok
}

// from gives the files from a name on.
func (l listing) from(name string) []beside {
	i, _ := slices.BinarySearchFunc(l.all, name, func(b beside, name string) int { return strings.Compare(b.name, name) })
	return l.all[i:]
}

func (l listing) named(name string) (beside, bool) {
	if rest := l.from(name); len(rest) > 0 && rest[0].name == name {
		return rest[0], true
	}
	return beside{}, false
}

// rotations gives the files with a name that rotation makes of another, the oldest name first.
func (l listing) rotations(of folder) (found []beside) {
	extension := filepath.Ext(of.name)
	stem := strings.TrimSuffix(of.name, extension)
	for _, one := range l.from(stem) {
		if !strings.HasPrefix(one.name, stem) {
			break
		}
		if (strings.HasPrefix(one.name, of.name) || strings.HasSuffix(one.name, extension) || packedName(one.name)) && of.rotated(one.name) { // the cheap tests first
			found = append(found, one)
		}
	}
	slices.SortFunc(found, func(a, b beside) int { return of.inOrder(a.name, b.name) })
	return withoutTwins(found)
}

// matches lists the files that match a glob. An unreadable directory is an error if the pattern
// starts with its name, and is passed to failed otherwise.
func matches(root *fileroot.Root, pattern string, glob fileroot.Glob, failed func(string, error)) (_ listing, fatal error) {
	var names []string
	glob.Walk(root.Path("."), func(dir string, _ fileroot.Glob) []fs.DirEntry {
		entries, err := root.Entries(dir)
		switch {
		case err == nil || missing(err):
		case dir == "." || strings.HasPrefix(pattern, dir+"/"):
			fatal = err
		default:
			failed(dir, err)
		}
		return entries
	}, func(name string) bool {
		if names = append(names, name); len(names) > maxMatches {
			fatal = errTooMany
		}
		return fatal == nil
	})
	if fatal != nil {
		return listing{}, fatal
	}
	slices.Sort(names)
	return listingOf(root, names, os.Stat, failed), nil
}
