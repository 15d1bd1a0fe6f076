// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"cmp"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Statement is one NSPL statement. All statements are pointers.
type Statement interface {
	// Where is the span of the statement without its `;`.
	Where() fault.Span
	statement()
}

// Definition is a CREATE statement whose canonical text is stored and shown by SHOW CREATE. CREATE USER is none, because its text holds
// a password.
type Definition interface {
	Statement
	DefKind() ident.Kind
	DefName() ident.Name
	// References lists the objects of the same domain that the definition names, in written order, duplicates included.
	References() []Reference
	// Head gives the parts every CREATE has.
	Head() *Create
}

// Reference is a place where a definition names another object.
type Reference struct {
	Kind ident.Kind
	Flow Flow // zero unless a node names a relay
	Name ident.Name
	Span fault.Span
}

// Flow says what a node does with a relay.
type Flow uint8

// The flows.
const (
	Reads Flow = iota + 1
	Writes
	WritesErrors
	// ReadsState reads the materialized state of the relay, but none of its batches.
	ReadsState
)

func (f Flow) relay(name Ident) Reference {
	return Reference{Kind: ident.KindRelay, Flow: f, Name: name.Name, Span: name.Span}
}

func refer(kind ident.Kind, name Ident) Reference {
	return Reference{Kind: kind, Name: name.Name, Span: name.Span}
}

// Create is the head of every CREATE statement.
type Create struct {
	Node
	Name Ident
	// Labels is nil except in a table, view, index, type or routine.
	Labels Labels
	// Retention is nil except in a table or view that has the clause. Like Labels, it is no part of the
	// shape of a definition, so changing it compiles nothing again.
	Retention *Retention
	// IfNotExists belongs to the request, not to the definition: it is never stored or printed.
	IfNotExists bool
	// StorageName identifies the object among those of its kind, and is empty if it equals Name. It is
	// chosen when the object is created and survives RENAME TO. Stored state, its fingerprints and the
	// identities given to connectors use it in place of the name. It is not part of the text.
	StorageName ident.Name
	// StorageInfo is JSON in which package model records how the definition relates to stored state. It is
	// usually empty, and is not part of the text.
	StorageInfo string
	// Generated is set in the definitions that a table or view owns, and Compiled in a stored table or
	// view. They are not part of the text.
	Generated *Generated
	Compiled  *Compiled
	// MemberOf names the mirror that has created a table or emitter. Inferred describes the source of a table
	// with LIKE SOURCE, and Mirror is set in a mirror. They are not part of the text.
	MemberOf ident.Name
	Inferred *descriptor.SourceTable
	Mirror   *MirrorState
}

// StoredAs returns the storage name.
func (c *Create) StoredAs() ident.Name { return cmp.Or(c.StorageName, c.Name.Name) }

// SetNames sets the name and the storage name. An empty storage name stands for the name.
func (c *Create) SetNames(name, storageName ident.Name) {
	c.Name.Name, c.StorageName = name, storageName
	if storageName == name {
		c.StorageName = ""
	}
}

func (c *Create) statement() {}

// DefName is the name of the new object.
func (c *Create) DefName() ident.Name { return c.Name.Name }

// Head is the head itself.
func (c *Create) Head() *Create { return c }
