// SPDX-License-Identifier: Apache-2.0

package circles

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// maxLinks is how many links of one path are followed, as in Linux. A path with more cannot be opened, so it closes no circle.
const maxLinks = 40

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

// resolve follows the links of an absolute path. Unlike filepath.EvalSymlinks it goes on where nothing exists: an emitter will make it.
func resolve(path string) string {
	at, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(at, rest[0])
		rest = rest[1:]
		target, err := os.Readlink(next)
		if err != nil || links == maxLinks {
			at = next
			continue
		}
		links++
		if filepath.IsAbs(target) {
			at = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return at
}

// source is what one ingestor reads.
type source struct {
	ingestor   ident.Ref
	root, path string

	// Filled by the first question.
	files    []file
	patterns []string // for files that are still to come, in the syntax of filepath.Match
}

func (s *source) reads(target file) bool {
	if s.files == nil {
		s.look()
	}
	return slices.ContainsFunc(s.files, target.is) || slices.ContainsFunc(s.patterns, func(pattern string) bool {
		ok, _ := filepath.Match(pattern, target.path) // quoted, so it is well formed
		return ok
	})
}

// Only `*` is a pattern, and only in the path below the root.
var (
	quoteAll     = strings.NewReplacer(`\`, `\\`, `?`, `\?`, `[`, `\[`, `*`, `\*`)
	quoteButStar = strings.NewReplacer(`\`, `\\`, `?`, `\?`, `[`, `\[`)
)

func (s *source) look() {
	exact := locate(filepath.Join(s.root, s.path))
	s.files = []file{exact}
	if exact.info == nil && strings.Contains(s.path, "*") {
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
		folder := quoteAll.Replace(resolve(at))
		s.patterns = append(s.patterns, filepath.Join(folder, quoteButStar.Replace(filepath.Join(steps...))))
		matches, _ := filepath.Glob(filepath.Join(folder, quoteButStar.Replace(steps[0])))
		for _, match := range matches {
			s.expand(match, steps[1:])
		}
	}
}
