// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// tableIdentity is the schema and the name of a table in its source.
type tableIdentity [2]string

func identityOf(t descriptor.SourceTable) tableIdentity { return tableIdentity{t.Schema, t.Name} }

// SourceTableName returns the name of a table as users write it: with its schema, unless that is the default.
func SourceTableName(t descriptor.SourceTable) string {
	if t.Schema == "" {
		return t.Name
	}
	return t.Schema + "." + t.Name
}

// selects applies TABLES and EXCEPT.
func selects(mirror *ast.CreateMirror, t descriptor.SourceTable) bool {
	matches := func(glob ast.Text) bool { return matchesGlob(t, glob) }
	included := len(mirror.Tables) == 0 || slices.ContainsFunc(mirror.Tables, matches)
	return included && !slices.ContainsFunc(mirror.Except, matches)
}

// migrationSuffix matches what gh-ost and pt-online-schema-change append to the name of a table for
// its new version, its old version and their bookkeeping. They also prepend underscores.
var migrationSuffix = regexp.MustCompile(`_(gho|ghc|ghk|(\d{14}_)?del|new|old)$`)

// isMigrationTable reports whether t is the work table of an online schema change of a known
// table. Its copy would stay behind when the tool drops it. A table that TABLES names exactly is none.
func isMigrationTable(mirror *ast.CreateMirror, t descriptor.SourceTable, known map[tableIdentity]bool) bool {
	namesExactly := func(glob ast.Text) bool { return slices.Contains(spellingsOf(t), glob.Value) }
	original := migrationSuffix.ReplaceAllString(t.Name, "")
	if original == t.Name || slices.ContainsFunc(mirror.Tables, namesExactly) {
		return false
	}
	for strings.HasPrefix(original, "_") {
		original = original[1:]
		if known[tableIdentity{t.Schema, original}] {
			return true
		}
	}
	return false
}

// matchesGlob accepts a table of the default schema both with and without that schema.
func matchesGlob(t descriptor.SourceTable, glob ast.Text) bool {
	return slices.ContainsFunc(spellingsOf(t), func(name string) bool {
		matched, _ := path.Match(withoutSlashes(glob.Value), withoutSlashes(name)) // the parser has checked it
		return matched
	})
}

// spellingsOf returns the names by which a glob can select a table.
func spellingsOf(t descriptor.SourceTable) []string {
	return []string{SourceTableName(t), strings.Join(descriptor.SplitTableName(t.Source), ".")}
}

// withoutSlashes replaces the separator of path.Match, which is an ordinary character in the name of a table.
func withoutSlashes(name string) string { return strings.ReplaceAll(name, "/", "\x00") }
