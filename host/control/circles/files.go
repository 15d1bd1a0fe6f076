// SPDX-License-Identifier: Apache-2.0

package circles

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// file is a file that may not exist yet.
type file struct {
	path string      // without links
	info fs.FileInfo // nil if it does not exist; tells hard links and bind mounts
}

func locate(path string) file {
	info, _ := os.Stat(path)
	return file{path: resolve(path), info: info}
}

func (f file) is(other file) bool {
	return f.path == other.path || f.info != nil && other.info != nil && os.SameFile(f.info, other.info)
}

// resolve follows the links of a path. One with a loop of links stays as it is: it cannot be opened, so it closes no circle.
func resolve(path string) string {
	if resolved, err := fileroot.Real(path); err == nil {
		return resolved
	}
	return path
}

// source is what one ingestor reads.
type source struct {
	ingestor   ident.Ref
	root, path string

	// Filled by the first question.
	files    []file
	patterns []string // for files that are still to come
}

func (s *source) reads(target file) bool {
	if s.files == nil {
		s.look()
	}
	return slices.ContainsFunc(s.files, target.is) || slices.ContainsFunc(s.patterns, func(pattern string) bool {
		return fileroot.Match(pattern, target.path)
	})
}

func (s *source) look() {
	exact := locate(filepath.Join(s.root, s.path))
	s.files = []file{exact}
	if (exact.info == nil || exact.info.IsDir()) && strings.Contains(s.path, "*") {
		s.expand(s.root, strings.Split(filepath.Clean(s.path), "/"))
	}
}

// expand walks the steps of a pattern from a folder. Each step that matches may be a link to anywhere.
func (s *source) expand(at string, steps []string) {
	switch {
	case len(steps) == 0:
		s.files = append(s.files, locate(at))
	case !strings.Contains(steps[0], "*"):
		s.expand(filepath.Join(at, steps[0]), steps[1:])
	default:
		s.patterns = append(s.patterns, filepath.Join(resolve(at), filepath.Join(steps...)))
		entries, _ := os.ReadDir(at) // a folder that is still to come has none
		for _, entry := range entries {
			if fileroot.Match(steps[0], entry.Name()) {
				s.expand(filepath.Join(at, entry.Name()), steps[1:])
			}
		}
	}
}
