// SPDX-License-Identifier: Apache-2.0

// Package rotation recognizes the names that log rotation gives to files. The FILE connector uses it to
// find the predecessors of a file, and both it and the engine to keep them in the same subtask.
package rotation

import (
	"path/filepath"
	"strings"
)

// PlainName returns name without its compression extension and reports whether it had one. Names
// only identify rotated files; content decides how a file is read. Unsupported formats are listed
// too, so that such a rotated file is reported rather than overlooked.
func PlainName(name string) (plain string, packed bool) {
	switch end := filepath.Ext(name); strings.ToLower(end) {
	case ".gz", ".gzip", ".zst", ".zstd", ".bz2", ".xz", ".lz4", ".zip":
		return strings.TrimSuffix(name, end), true
	}
	return name, false
}

// Counter returns what rotation has added to original to make name, or "" if name is not a rotated copy
// of it. Copies of app.log are app.log.1, app.log-20310501, app-2031-05-01.log and app.log.old, each also
// compressed, but not app-errors.log.
func Counter(original, name string) string {
	if filepath.Dir(name) != filepath.Dir(original) {
		return ""
	}
	original, name = filepath.Base(original), filepath.Base(name)
	if _, packed := PlainName(original); !packed {
		name, _ = PlainName(name)
	}
	if rest, ok := strings.CutPrefix(name, original); ok && (isCounter(rest) || rest == ".old") {
		return rest
	}
	extension := filepath.Ext(original)
	rest, ok := strings.CutPrefix(name, strings.TrimSuffix(original, extension))
	if rest, cut := strings.CutSuffix(rest, extension); ok && cut && extension != "" && isCounter(rest) {
		return rest
	}
	return ""
}

const separators = "-._"

// isCounter reports whether s is a separator followed by a number, a date or a time.
func isCounter(s string) bool {
	s = strings.TrimSuffix(s, "Z")
	return len(s) > 1 && strings.IndexByte(separators, s[0]) >= 0 && '0' <= s[len(s)-1] && s[len(s)-1] <= '9' &&
		strings.TrimLeft(s, separators+":+TZ0123456789") == ""
}

// Original returns the shortest name for which exists reports true, among those that name is a rotated or
// compressed copy of. If there is none, found is false, and original is the shortest of them, or else name.
func Original(name string, exists func(string) bool) (original string, found bool) {
	plain, packed := PlainName(name)
	extension := filepath.Ext(plain)
	var candidates []string
	for i := strings.LastIndexByte(plain, filepath.Separator) + 2; i < len(plain); i++ {
		if strings.IndexByte(separators, plain[i]) < 0 {
			continue
		}
		for _, candidate := range [...]string{plain[:i], plain[:i] + extension} {
			if Counter(candidate, name) != "" {
				candidates = append(candidates, candidate)
			}
		}
	}
	if packed {
		candidates = append(candidates, plain)
	}
	for _, candidate := range candidates {
		if exists(candidate) {
			return candidate, true
		}
	}
	return append(candidates, name)[0], false
}
