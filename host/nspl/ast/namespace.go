// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"regexp"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// A namespace is what SQL calls a schema. It is a registered prefix: the table t of the namespace s is
// the object "s.t", and one of the namespace public has no prefix. Its definition is a CreateSchema
// without fields whose name is that prefix, so that it does not collide with the schema of a table s.

// The namespaces with these prefixes belong to one session, and have no definition.
const (
	// TemporaryPrefix is for temporary tables and views.
	TemporaryPrefix = "pg_temp_"
	// StagingPrefix is for a table that an open transaction fills, and renames when it commits.
	StagingPrefix = "pg_staged_"
)

// NamespaceRef returns the reference to the definition of a namespace.
func NamespaceRef(namespace string) ident.Ref {
	return ident.Ref{Kind: ident.KindSchema, Name: ident.Name(strings.TrimSuffix(namespace, ".") + ".")}
}

// NamespaceOf returns the namespace that def creates, or "". def may be nil.
func NamespaceOf(def Statement) string {
	if schema, ok := def.(*CreateSchema); ok && len(schema.Fields) == 0 {
		if name, ok := strings.CutSuffix(string(schema.DefName()), "."); ok {
			return name
		}
	}
	return ""
}

// BelongsToSession reports whether a name starts with TemporaryPrefix or StagingPrefix.
func BelongsToSession(name string) bool {
	return strings.HasPrefix(name, TemporaryPrefix) || strings.HasPrefix(name, StagingPrefix)
}

// InNamespace returns the name of the object for a table, view or index of a namespace.
func InNamespace(namespace, name string) ident.Name {
	if namespace == PublicSchema {
		return ident.Name(name)
	}
	return ident.Name(namespace + "." + name)
}

// LastPart returns what follows the last dot of a name, or the whole name.
func LastPart(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// AlteredSuffix ends the namespace of a staged table that continues an existing one after ALTER TABLE.
const AlteredSuffix = "_altered"

// IsAlteredCopy reports whether a table is staged in a namespace with AlteredSuffix.
func IsAlteredCopy(table ident.Name) bool {
	namespace, _, _ := strings.Cut(string(table), ".")
	return strings.HasPrefix(namespace, StagingPrefix) && strings.HasSuffix(namespace, AlteredSuffix)
}

// MarkerPrefix starts the last part of the name of a commit marker, which is the staged table whose row
// decides a transaction. The ID of that transaction follows.
const MarkerPrefix = "pg_commit_"

// sessionName matches a session's tag, which has its process ID and its start in base 36.
var sessionName = regexp.MustCompile(`^(?:` + TemporaryPrefix + `|` + StagingPrefix + `)(\d+_[0-9a-z]{11,13})[._]`)

var stagingNamespace = regexp.MustCompile(StagingPrefix + `\w+\.`)

// WithoutStagingNamespaces returns a message that calls staged tables by the names that their sessions have given them.
func WithoutStagingNamespaces(message string) string {
	return stagingNamespace.ReplaceAllString(message, "")
}

// SessionOf returns the tag of the session that owns a temporary or staged object, and otherwise "".
func SessionOf(name ident.Name) string {
	if BelongsToSession(string(name)) {
		if match := sessionName.FindStringSubmatch(string(name)); match != nil {
			return match[1]
		}
	}
	return ""
}

// MarkedTransaction returns the transaction of which a table is the commit marker, or zero.
func MarkedTransaction(table ident.Name) ident.Reference {
	text, ok := strings.CutPrefix(LastPart(string(table)), MarkerPrefix)
	if !ok || !strings.HasPrefix(string(table), StagingPrefix) {
		return ident.Reference{}
	}
	id, err := ident.ParseReference(text)
	if err != nil {
		return ident.Reference{}
	}
	return id
}
