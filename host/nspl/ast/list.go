// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// ListObjects is `LIST plural [WITH DEFINITIONS [AFTER name]]`, for every kind but domains.
type ListObjects struct {
	Node
	Kind ident.Kind
	// Definitions asks for one page of objects with their texts; After is the last name of the page before.
	Definitions bool
	After       *Ident
}

func (*ListObjects) statement() {}
