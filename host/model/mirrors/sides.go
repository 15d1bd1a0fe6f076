// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// sides is what the connectors of a mirror can do.
type sides struct {
	source, target descriptor.Traits
	hasTarget      bool
	// fromPlugin means that the source has no short form. It need not report the source types of its columns.
	fromPlugin bool
	// copiesTypes means that both are of one kind, so that the target has the source's own types.
	copiesTypes bool
	// swapsTables means that a copy can be replaced. Otherwise it follows all changes in place.
	swapsTables bool
}

// sidesOf looks up the clients of a mirror, which must exist.
func sidesOf(definitions catalog.Catalog, mirror *ast.CreateMirror) sides {
	source := clientOf(definitions, mirror.Source)
	s := sides{source: source.Traits(), fromPlugin: mirror.Source.Form == ""}
	if mirror.Target != nil {
		target := clientOf(definitions, *mirror.Target)
		s.target, s.hasTarget, s.copiesTypes = target.Traits(), true, target.Type == source.Type
		s.swapsTables = s.target.SwapsTables && s.target.Checksums
	}
	return s
}

// clientOf returns the client of a side, or nil.
func clientOf(definitions catalog.Catalog, side ast.Connection) *ast.CreateClient {
	client, _ := definitions.Find(ident.Ref{Kind: ident.KindClient, Name: side.Client.Name}).(*ast.CreateClient)
	return client
}
