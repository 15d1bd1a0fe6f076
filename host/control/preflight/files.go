// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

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

// names are equal for two files in at least one exactly if they are the same file.
func (f file) names() []string {
	if f.info != nil {
		if stat, ok := f.info.Sys().(*syscall.Stat_t); ok {
			return []string{f.path, fmt.Sprint("\x00", stat.Dev, ":", stat.Ino)}
		}
	}
	return []string{f.path}
}

// resolve follows the links of a path. One with a loop of links stays as it is: it cannot be opened, so it closes no circle.
func resolve(path string) string {
	if resolved, err := fileroot.Real(path); err == nil {
		return resolved
	}
	return path
}

// Source is what one ingestor reads: a name or a pattern below a folder.
type Source struct{ Root, Path string }

// Feeds gives for each sink the indexes of the sources that read its file, ascending, as the links of this machine stand. Relative
// paths count from its fileRoot.
func Feeds(fileRoot string, sources []Source, sinks []string) [][]int {
	byName, byPattern := map[string][]int{}, map[string][]int{}
	for i, one := range sources {
		s := source{Source: Source{fileroot.Folder(one.Root, fileRoot), one.Path}}
		s.look()
		for _, f := range s.files {
			for _, name := range f.names() {
				byName[name] = append(byName[name], i)
			}
		}
		for _, pattern := range s.patterns {
			byPattern[pattern] = append(byPattern[pattern], i)
		}
	}
	all := make([][]int, len(sinks))
	for i, sink := range sinks {
		target := locate(fileroot.Folder(sink, fileRoot))
		for _, name := range target.names() {
			all[i] = append(all[i], byName[name]...)
		}
		for pattern, readers := range byPattern {
			if fileroot.Match(pattern, target.path) {
				all[i] = append(all[i], readers...)
			}
		}
		slices.Sort(all[i])
		all[i] = slices.Compact(all[i])
	}
	return all
}

// source is a Source with what it leads to.
type source struct {
	Source
	files    []file
	patterns []string // for files that are still to come
}

func (s *source) look() {
	exact := locate(filepath.Join(s.Root, s.Path))
	s.files = []file{exact}
	if (exact.info == nil || exact.info.IsDir()) && strings.Contains(s.Path, "*") {
		s.expand(s.Root, strings.Split(filepath.Clean(s.Path), "/"))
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
