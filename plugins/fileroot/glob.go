// SPDX-License-Identifier: Apache-2.0

package fileroot

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// MaxAlternatives is the number of paths that the braces of one glob may expand to.
const MaxAlternatives = 1024

// Glob is a parsed path pattern.
//
//   - "*" matches any part of one name.
//   - "**", as a whole path element, matches any number of directories, including none.
//   - "{a,b}" matches either alternative. Alternatives may nest and may contain slashes.
//
// Wildcards do not match a leading dot. All other characters are literal, and braces also match
// themselves, so no name needs escaping.
type Glob struct{ alternatives [][]string }

// IsGlob reports whether path has a wildcard or alternatives.
func IsGlob(path string) bool { return strings.Contains(path, "*") || firstGroup(path) != nil }

// ParseGlob parses a clean pattern. It fails if there are too many alternatives or if one contains "..".
func ParseGlob(pattern string) (g Glob, err error) {
	if firstGroup(pattern) != nil {
		g.add(pattern)
	}
	for todo, count := []string{pattern}, 1; len(todo) > 0; todo = todo[1:] {
		text, marks := todo[0], firstGroup(todo[0])
		if marks == nil {
			if slices.Contains(strings.Split(text, "/"), "..") || filepath.IsAbs(text) != filepath.IsAbs(pattern) {
				return Glob{}, fmt.Errorf("the alternative %q: %w", text, ErrEscapes)
			}
			if text != pattern {
				text = filepath.Clean(text) // an alternative may be empty
			}
			g.add(text)
			continue
		}
		if count += len(marks) - 2; count > MaxAlternatives {
			return Glob{}, fmt.Errorf("the braces expand to more than %d paths; use * instead", MaxAlternatives)
		}
		for i, end := range marks[1:] {
			todo = append(todo, text[:marks[0]]+text[marks[i]+1:end]+text[marks[len(marks)-1]+1:])
		}
	}
	return g, nil
}

func (g *Glob) add(path string) {
	steps := strings.Split(path, "/")
	if steps[len(steps)-1] == "**" {
		steps = append(steps, "*")
	}
	g.alternatives = append(g.alternatives, steps)
}

// Paths returns the pattern with its braces expanded.
func (g Glob) Paths() (paths []string) {
	for _, steps := range g.alternatives {
		paths = append(paths, strings.Join(steps, "/"))
	}
	return paths
}

// firstGroup returns the offsets of the opening brace, commas and closing brace of the leftmost
// group that has a comma, or nil.
func firstGroup(text string) (first []int) {
	var open [][]int
	for i := range len(text) {
		switch top := len(open) - 1; {
		case text[i] == '{':
			open = append(open, []int{i})
		case text[i] == ',' && top >= 0:
			open[top] = append(open[top], i)
		case text[i] == '}' && top >= 0:
			if len(open[top]) > 1 && (first == nil || open[top][0] < first[0]) {
				first = append(open[top], i)
			}
			open = open[:top]
		}
	}
	return first
}

// Match reports whether a clean path matches a pattern. An invalid pattern matches nothing.
func Match(pattern, path string) bool {
	g, _ := ParseGlob(pattern)
	return g.Match(path)
}

// Match reports whether a clean path matches g.
func (g Glob) Match(path string) bool {
	for name := range strings.SplitSeq(path, "/") {
		g = g.step(name)
	}
	return g.complete()
}

func (g Glob) complete() bool {
	return slices.ContainsFunc(g.alternatives, func(steps []string) bool { return len(steps) == 0 })
}

// step returns what remains to be matched below the directory entry name. It tracks all ways to
// match at once, so repeated "**" cannot cause backtracking.
func (g Glob) step(name string) (rest Glob) {
	keep := func(steps []string) {
		if !slices.ContainsFunc(rest.alternatives, func(other []string) bool { return slices.Equal(other, steps) }) {
			rest.alternatives = append(rest.alternatives, steps)
		}
	}
	for _, steps := range g.alternatives {
		for ; len(steps) > 0 && steps[0] == "**"; steps = steps[1:] {
			if !strings.HasPrefix(name, ".") {
				keep(steps)
			}
		}
		if len(steps) > 0 && matchElement(steps[0], name) {
			keep(steps[1:])
		}
	}
	return rest
}

func matchElement(pattern, name string) bool {
	first, pattern, starred := strings.Cut(pattern, "*")
	if !starred {
		return first == name
	}
	if first == "" && strings.HasPrefix(name, ".") {
		return false
	}
	name, ok := strings.CutPrefix(name, first)
	for ok {
		var piece string
		if piece, pattern, starred = strings.Cut(pattern, "*"); !starred {
			return strings.HasSuffix(name, piece)
		}
		_, name, ok = strings.Cut(name, piece)
	}
	return false
}

// Walk calls match for each matching name, relative to the directory root, until it returns false.
// A name may be a directory, and one whose last element is literal need not exist.
//
// Walk calls list for each directory whose entries it needs, with the part of the glob that applies
// below it. It follows symbolic links, and ends a loop of them at the first repetition.
func (g Glob) Walk(root string, list func(dir string, rest Glob) []fs.DirEntry, match func(name string) bool) {
	w := walker{root, list, match, make(map[string]bool)}
	w.walk(".", g)
}

type walker struct {
	root     string
	list     func(string, Glob) []fs.DirEntry
	match    func(string) bool
	followed map[string]bool // link targets, each with the glob that was applied there
}

func (w *walker) walk(dir string, g Glob) bool {
	var literal []string
	wildcard := false
	for _, steps := range g.alternatives {
		if len(steps) > 0 && strings.Contains(steps[0], "*") {
			wildcard = true
		} else if len(steps) > 0 && !slices.Contains(literal, steps[0]) {
			literal = append(literal, steps[0])
		}
	}
	for _, name := range literal {
		if !w.visit(dir, name, fs.ModeDir, g) {
			return false
		}
	}
	if !wildcard {
		return true
	}
	for _, entry := range w.list(dir, g) {
		if !slices.Contains(literal, entry.Name()) && !w.visit(dir, entry.Name(), entry.Type(), g) {
			return false
		}
	}
	return true
}

func (w *walker) visit(dir, name string, kind fs.FileMode, g Glob) bool {
	if g = g.step(name); len(g.alternatives) == 0 {
		return true
	}
	path := filepath.Join(dir, name)
	if g.complete() && !w.match(path) {
		return false
	}
	if g.complete() && len(g.alternatives) == 1 || !kind.IsDir() && (kind != fs.ModeSymlink || !w.follows(path, g)) {
		return true
	}
	return w.walk(path, g)
}

// follows reports whether a link leads to a directory that is still to be walked. "**" does not
// follow a link to a parent directory, which would pull in that directory's other children.
func (w *walker) follows(link string, g Glob) bool {
	link = filepath.Join(w.root, link)
	if info, err := os.Stat(link); err == nil && !info.IsDir() {
		return false
	}
	target, _ := Real(link) // list reports a loop
	parent, _ := Real(filepath.Dir(link))
	key := fmt.Sprint(target, g.alternatives)
	if _, up := below(target, parent); up && strings.Contains(key[len(target):], "**") || w.followed[key] {
		return false
	}
	w.followed[key] = true
	return true
}
