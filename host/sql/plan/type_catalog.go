// SPDX-License-Identifier: Apache-2.0

package plan

import "github.com/nervix-go/nervix/host/sql/sqlapi"

// The logical types of PostgreSQL's catalog. Tables can have only Name and OID.
const (
	// Name, InternalChar and Void are STRING. InternalChar is "char", which has one character.
	Name Logical = iota + 64
	InternalChar
	Void
	// OID and XID are an I64 from 0 to 2^32 - 1.
	OID
	XID
	// An alias type is an OID that is read and printed as the name of its object.
	RegClass
	RegType
	RegProc
	RegProcedure
	RegOper
	RegOperator
	RegNamespace
	RegRole
)

// CatalogTypes has the name of each of those types in pg_type.
var CatalogTypes = map[Logical]string{
	Name: "name", InternalChar: "char", Void: "void", OID: "oid", XID: "xid", RegClass: "regclass", RegType: "regtype",
	RegProc: "regproc", RegProcedure: "regprocedure", RegOper: "regoper", RegOperator: "regoperator",
	RegNamespace: "regnamespace", RegRole: "regrole",
}

func init() {
	for logical, name := range CatalogTypes {
		refinements[logical] = sqlapi.Refinement(name)
		storedLogicals[logical] = name
	}
}

// IsCatalog reports whether l is one of the CatalogTypes.
func (l Logical) IsCatalog() bool { return l >= Name }

// IsOID reports whether l is OID, XID or an alias type.
func (l Logical) IsOID() bool { return l >= OID }

// IsAlias reports whether l is an alias type.
func (l Logical) IsAlias() bool { return l >= RegClass }

// Bounds is the start of the subscripts of an array.
type Bounds uint8

// The bounds. Only the catalog has others than FromOne.
const (
	FromOne Bounds = iota
	// Vector is an int2vector or oidvector. It starts at 0, and its text is like "1 2".
	Vector
	// FromZero is a vector that was cast to an array.
	FromZero
)
