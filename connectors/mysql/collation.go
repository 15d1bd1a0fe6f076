// SPDX-License-Identifier: Apache-2.0

package mysql

import (
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// readCollations returns the character set of each collation by the collation's full name.
func (s *session) readCollations() (map[string]string, error) {
	// From 10.10, MariaDB's table of collations has the newest ones only without a character set.
	if s.mariaDB {
		all, err := s.queryMap("SELECT full_collation_name, character_set_name " +
			"FROM information_schema.collation_character_set_applicability")
		if errorCode(err) != codeUnknownColumn {
			return all, err
		}
	}
	return s.queryMap("SELECT collation_name, character_set_name FROM information_schema.collations")
}

// nearestCollation returns a collation if the server has it. Otherwise it prefers one that treats
// case and accents alike, so that a query finds the same rows in a copy. The result is empty for an
// unknown character set.
func nearestCollation(wanted string, collations map[string]string) string {
	charset, _, _ := strings.Cut(wanted, "_")
	candidates := []string{wanted}
	for _, sensitivity := range []string{"_ai_ci", "_as_ci", "_ai_cs", "_as_cs"} {
		if strings.HasSuffix(wanted, sensitivity) {
			candidates = append(candidates, charset+"_0900"+sensitivity,
				charset+"_uca1400_nopad"+sensitivity, charset+"_uca1400"+sensitivity)
		}
	}
	if strings.HasSuffix(wanted, "_ci") {
		candidates = append(candidates, charset+"_unicode_520_ci", charset+"_general_ci")
	}
	for _, name := range candidates {
		if collations[name] != "" {
			return name
		}
	}
	return binaryCollation(charset, collations)
}

// binaryCollation prefers one that distinguishes trailing spaces. It is empty for an unknown character set.
func binaryCollation(charset string, collations map[string]string) string {
	for _, suffix := range []string{"_nopad_bin", "_0900_bin", "_bin"} {
		if collations[charset+suffix] != "" {
			return charset + suffix
		}
	}
	return ""
}

// isInsensitive reports whether the column's collation can treat different characters as equal.
func (c *catalogColumn) isInsensitive() bool {
	return c.collation != "" && c.collation != "binary" && !strings.HasSuffix(c.collation, "_bin")
}

// comparison returns descriptor.SourceColumn.Comparison.
func (c *catalogColumn) comparison() descriptor.Comparison {
	switch {
	case c.sqlType() != "VARCHAR":
	case c.dataType == "decimal":
		return descriptor.CompareNumber
	case c.dataType == "time":
		return descriptor.CompareInterval
	case c.isInsensitive():
		return descriptor.CompareInsensitive
	case c.dataType == "enum":
		return descriptor.CompareCollated
	}
	return ""
}

var quotedLabel = regexp.MustCompile(`'((?:[^']|'')*)'`)

// enumLabels returns descriptor.SourceColumn.Labels, starting with the empty text of an invalid value.
// It returns nil if the catalog has escaped or replaced a character.
func (c *catalogColumn) enumLabels() (labels []string) {
	if c.dataType != "enum" || strings.ContainsAny(c.fullType, `\?`) {
		return nil
	}
	for _, match := range quotedLabel.FindAllStringSubmatch(c.fullType, -1) {
		labels = append(labels, strings.ReplaceAll(match[1], "''", "'"))
	}
	if slices.Contains(labels, "") {
		return labels
	}
	return slices.Insert(labels, 0, "")
}

// keepsKeyCollation reports whether a key may have an insensitive collation, so that a join finds the
// same rows in a copy as in its source.
//
// The host still takes 'ann' and 'Ann' for two keys, and sends their changes in any order. So the sink
// compares keys with sameSpelling: a delete spares the other row, and an upsert stays pending until
// that is deleted.
func (t *target) keepsKeyCollation() bool {
	return t.wanted != nil && t.wanted.Mirrored && t.wanted.SourceKind == "mysql"
}

// sameSpelling returns a further condition for a key column that equals a value, or "" if it needs none.
func (c *catalogColumn) sameSpelling(value string) string {
	if !c.isInsensitive() {
		return ""
	}
	bytesOf := func(text string) string { return "CAST(CONVERT(" + text + " USING utf8mb4) AS BINARY)" }
	return " AND " + bytesOf(quote(c.name)) + " <=> " + bytesOf(value)
}
