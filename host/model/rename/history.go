// SPDX-License-Identifier: Apache-2.0

package rename

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
)

// Original returns the reference that an object of renamed has in committed. renamed is committed
// after some renames, and without any other change.
func Original(committed, renamed catalog.Catalog, ref ident.Ref) ident.Ref {
	if def := renamed.Find(ref); def != nil {
		return committed.Ref(committed.FindStored(ref.Kind, def.Head().StoredAs()))
	}
	return ref
}

// Rewritten reports whether the renames have changed the text of an object. The catalogs are as for
// Original.
func Rewritten(committed, renamed catalog.Catalog, ref ident.Ref) bool {
	old, now := committed.Find(ref), renamed.Find(ref)
	if now == nil || old == now {
		return false
	}
	return Original(committed, renamed, ref) != ref || astutil.Shape(old) != astutil.Shape(now) || !astutil.SameRecords(old, now)
}
