// SPDX-License-Identifier: Apache-2.0

package astutil

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// ObjectOf returns a reference without its domain.
func ObjectOf(ref ident.Ref) ast.Object { return ast.Object{Kind: ref.Kind, Name: ref.Name} }

// IsRelayOrSchema reports whether ref has one of the two kinds that share the name of a table or view.
func IsRelayOrSchema(ref ident.Ref) bool {
	return ref.Kind == ident.KindRelay || ref.Kind == ident.KindSchema
}

// FreeName returns name unless it is taken, and otherwise the first free one of name~2, name~3 and so on.
func FreeName(name ident.Name, taken func(ident.Name) bool) ident.Name {
	const suffixBytes = 12
	stem := name[:min(len(name), ident.MaxNameBytes-suffixBytes)]
	for n := 2; taken(name); n++ {
		name = ident.Name(fmt.Sprintf("%s~%d", stem, n))
	}
	return name
}

// FindName returns the index of the element with exactly that name, or else of the first whose name differs
// only in case, or -1.
func FindName[E any](list []E, name string, nameOf func(E) string) int {
	if at := slices.IndexFunc(list, func(e E) bool { return nameOf(e) == name }); at >= 0 {
		return at
	}
	return slices.IndexFunc(list, func(e E) bool { return strings.EqualFold(nameOf(e), name) })
}
