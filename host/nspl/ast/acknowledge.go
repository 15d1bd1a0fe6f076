// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// Acknowledge is `ACKNOWLEDGE (TABLE | VIEW | EMITTER) name`. The object is no longer marked as incomplete.
type Acknowledge struct {
	Node
	Kind ident.Kind
	Name Ident
}

func (*Acknowledge) statement() {}
