// SPDX-License-Identifier: Apache-2.0

package fileroot

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// private is the folders and files that belong to the node. They are known by device and inode, so that a second mount of one is the same folder.
type private []privateFolder

type privateFolder struct {
	path string // without links
	info fs.FileInfo
}

func findPrivate(folders []string) (all private, err error) {
	for _, folder := range folders {
		var f privateFolder
		if f.path, err = Real(folder); err != nil {
			return nil, err
		}
		if f.info, err = os.Stat(f.path); errors.Is(err, fs.ErrNotExist) {
			continue // a program may be removed while it runs
		} else if err != nil {
			return nil, err
		}
		all = append(all, f)
	}
	return all, nil
}

// has says whether a file is one of them, or a hard link to a file in one.
func (p private) has(info fs.FileInfo) bool {
	if same := slices.ContainsFunc(p, func(f privateFolder) bool { return os.SameFile(f.info, info) }); same || info.IsDir() {
		return same
	}
	if st, ok := info.Sys().(*syscall.Stat_t); !ok || st.Nlink < 2 {
		return false
	}
	found := false
	for _, f := range p {
		_ = filepath.Walk(f.path, func(_ string, own fs.FileInfo, err error) error {
			found = found || err == nil && os.SameFile(own, info)
			return nil // files of a running node come and go
		})
	}
	return found
}

// holds says whether a path without links is or lies in one of the folders.
func (p private) holds(path string) bool {
	for ; ; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && p.has(info) {
			return true
		}
		if path == "/" {
			return false
		}
	}
}

// Check gives ErrPrivate or ErrAbove if an absolute path leads into one of the folders or out of the file root at this moment, through links or
// not; else nil. It is for early refusals: only [Root] is safe against links that change meanwhile.
func Check(path, fileRoot string, privateFolders []string) error {
	path, err := Real(path)
	if err != nil {
		return nil // a loop of links leads nowhere
	}
	if p, _ := findPrivate(privateFolders); p.holds(path) {
		return ErrPrivate
	}
	top, _ := Real(fileRoot)
	if _, ok := below(top, path); !ok {
		return ErrAbove
	}
	return nil
}
