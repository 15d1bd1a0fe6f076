// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/nervix-go/nervix/host/kernel/plain"
)

// maxHistory is the number of inputs that the history keeps.
const maxHistory = 10_000

// history is the list of earlier inputs, and implements readline.History. Its file has one input on each
// line, with backslashes and newlines escaped. Shells append to it, so several can share it.
type history struct {
	path    string // empty if nothing is saved
	entries []string
	note    func(format string, args ...any)
}

// historyPath returns the file of the history, or "" if the user has no home directory.
func historyPath(getenv func(string) string) string {
	if dir := getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "nervix", "history")
	} else if home := getenv("HOME"); home != "" {
		return filepath.Join(home, ".local", "state", "nervix", "history")
	}
	return ""
}

func openHistory(path string, note func(string, ...any)) *history {
	h := &history{path: path, note: note}
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // it may be a link to /dev/null
		return h
	}
	text, err := os.ReadFile(path)
	lines := slices.Collect(strings.Lines(string(text)))
	if len(lines) > maxHistory {
		lines = lines[len(lines)-maxHistory:]
		err = os.WriteFile(path, []byte(strings.Join(lines, "")), 0o600)
	}
	if err == nil {
		err = os.Chmod(path, 0o600)
	}
	unescape := strings.NewReplacer(`\\`, `\`, `\n`, "\n")
	for _, line := range lines {
		h.entries = append(h.entries, plain.Text(unescape.Replace(strings.TrimSuffix(line, "\n"))))
	}
	h.check(err)
	return h
}

func (h *history) check(err error) {
	if err != nil {
		h.note("the history will not be saved: %v", err)
		h.path = ""
	}
}

// add records an input. One that may hold a secret is kept for this session only.
func (h *history) add(text string) {
	if text = strings.TrimSpace(text); text == "" || len(h.entries) > 0 && h.entries[len(h.entries)-1] == text {
		return
	}
	h.entries = append(h.entries, text)
	if h.path != "" && !mayHoldSecret(text) {
		h.check(appendLine(h.path, strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(text)))
	}
}

func appendLine(path, line string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(line + "\n")
	return errors.Join(err, f.Close())
}

// mayHoldSecret reports whether text may contain a password, a token, the options of a connector or a URL
// with credentials. It does not parse, because a mistyped statement holds the same secret.
func mayHoldSecret(text string) bool {
	text = strings.ToLower(text)
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && r != '_' })
	has := func(word string) bool { return slices.Contains(words, word) }
	urlHasUser := false
	for _, url := range strings.Split(text, "://")[1:] {
		authority, _, _ := strings.Cut(url, " ") // not at /, which a password may contain
		urlHasUser = urlHasUser || strings.Contains(authority, "@")
	}
	return urlHasUser || strings.Contains(text, "passw") || strings.Contains(text, "{") ||
		has("config") || has("options") || has("token") ||
		has("user") && (has("with") || strings.ContainsAny(text, `'"$`) && len(words) > 1 && words[1] == "user")
}

// Write does nothing. The shell calls add instead, which the editor's history-size cannot prevent.
func (h *history) Write(string) (int, error) { return len(h.entries), nil }

// GetLine returns an entry, counted from the oldest.
func (h *history) GetLine(i int) (string, error) {
	if i < 0 || i >= len(h.entries) {
		return "", io.EOF
	}
	return h.entries[i], nil
}

// Len returns the number of entries.
func (h *history) Len() int { return len(h.entries) }

// Dump returns all entries.
func (h *history) Dump() any { return h.entries }
