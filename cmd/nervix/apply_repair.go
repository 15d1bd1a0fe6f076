// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// sinkFails reports whether the sink of an emitter has an error or is stalled. It returns false if
// the emitter cannot be inspected, so that apply tries a live change.
func (c catalog) sinkFails(ctx context.Context, domain ident.Domain, emitter ident.Name) bool {
	var h operatorHealth
	describe := &ast.Describe{Kind: ident.KindEmitter, Name: ast.Ident{Name: emitter}, Format: ast.FormatJSON}
	return askBriefly(ctx, c, domain, describe, &h) == nil && h.reason() != ""
}
