// SPDX-License-Identifier: Apache-2.0

package filesums

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/plugins/textstream"
)

// sampleBytes is how much of a file is compared with what may be its backup.
const sampleBytes = 64 << 10

// isEditedCopy reports whether a file repeats most rows of its earlier content, which now has the name
// backup. A name such as sales.csv.old or sales-2026.csv also fits a rotation, but that starts with new rows.
//
// Some logs repeat their lines too: text logs at every start of a program, and events without a time.
// So only CSV and JSON qualify, and only if most of their rows differ from each other.
func (c *comparison) isEditedCopy(name, backup string) bool {
	isJSON := slices.Contains([]string{".json", ".ndjson", ".jsonl"}, strings.ToLower(filepath.Ext(name)))
	if !isJSON && !isCSV(name) {
		return false
	}
	earlier, rows := c.firstRows(backup, isCSV(name))
	current, _ := c.firstRows(name, isCSV(name))
	shared := 0
	for row := range earlier {
		if current[row] {
			shared++
		}
	}
	return shared >= 2 && 2*shared > rows
}

// firstRows returns the distinct lines at the start of a file, and the number of lines with duplicates.
// It leaves out blank lines, and the first line if header is set. An unreadable file has none.
func (c *comparison) firstRows(name string, header bool) (distinct map[string]bool, rows int) {
	f, err := c.root.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, 0
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(textstream.NewReader(f), sampleBytes)) // any prefix will do
	if header {
		_, text, _ = bytes.Cut(text, []byte{'\n'})
	}
	distinct = map[string]bool{}
	for line := range bytes.Lines(text) {
		row := bytes.TrimSpace(line)
		if len(row) > 0 {
			distinct[string(row)] = true
			rows++
		}
	}
	return distinct, rows
}
