// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// BranchDecl is `BRANCHED BY name` or, with Branch nil, `UNBRANCHED`.
type BranchDecl struct {
	Node
	Branch  *Ident
	Omitted bool
}

func (b BranchDecl) references() []Reference {
	if b.Branch == nil {
		return nil
	}
	return []Reference{refer(ident.KindBranch, *b.Branch)}
}

// RouteBranch is the branch clause of a bound route, which also builds the key.
type RouteBranch struct {
	BranchDecl
	Set []Assignment
}
