// SPDX-License-Identifier: Apache-2.0

package fileroot

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// maxLinks is how many links one path may lead over, as in Linux.
const maxLinks = 40

// Real gives the path without links that an absolute path leads to. What does not exist, or cannot be looked at, is kept as it is written, so a
// link to a file that is yet to be made is followed too. The only error is a loop of links.
func Real(path string) (string, error) { return follow("/", path) }

// follow is Real of a name below a folder whose own path has no links.
func follow(at, name string) (string, error) {
	for rest, links := name, 0; rest != ""; {
		var element string
		element, rest, _ = strings.Cut(rest, "/")
		next := filepath.Join(at, element)
		target, err := os.Readlink(next)
		if err != nil {
			at = next
			continue
		}
		if links++; links > maxLinks {
			return "", &fs.PathError{Op: "open", Path: name, Err: syscall.ELOOP}
		}
		if filepath.IsAbs(target) {
			at = "/"
		}
		rest = target + "/" + rest
	}
	return at, nil
}

// below gives the name of path in a folder, "." for the folder itself; ok is false if it lies elsewhere.
func below(folder, path string) (name string, ok bool) {
	name, err := filepath.Rel(folder, path)
	return name, err == nil && filepath.IsLocal(name)
}

// RewrittenGap ends the reason of a gap that a source reports when it reads a changed file again.
const RewrittenGap = "the rows of its earlier content still count"
