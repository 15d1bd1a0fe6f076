// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// `nervix -c "INVITE NODE" > file` leaves the one line, not its data.
func TestAnInviteIsPrintedAsText(t *testing.T) {
	if !ast.TraitsOf(&ast.ChangeNode{Verb: ast.InviteNode}).Data {
		t.Error("it is printed as JSON")
	}
}
