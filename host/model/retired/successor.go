// SPDX-License-Identifier: Apache-2.0

package retired

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// The storage name of a successor is that of the first emitter, successorMark and a counter. So it has
// state of its own, while its sink sees the same writer as before.
const successorMark = "~successor"

// WriterName returns the name by which its sink knows the emitter with a storage name.
func WriterName(storageName ident.Name) ident.Name {
	name, _, _ := strings.Cut(string(storageName), successorMark)
	return ident.Name(name)
}

// SuccessorName returns the storage name for the successor of an emitter in c.
func SuccessorName(c catalog.Catalog, storageName ident.Name) ident.Name {
	stem, counter, _ := strings.Cut(string(storageName), successorMark)
	n, _ := strconv.Atoi(counter) // 0 for the first emitter
	for {
		n++
		name := ident.Name(fmt.Sprintf("%.*s%s%d", maxStemBytes, stem, successorMark, n))
		if c.FindStored(ident.KindEmitter, name) == nil {
			return name
		}
	}
}

// SuccessorOf returns the emitter that has succeeded the one with a storage name and is not retired
// itself, or nil.
func SuccessorOf(c catalog.Catalog, storageName ident.Name) ast.Definition {
	for def := range c.StoredWithPrefix(ident.KindEmitter, WriterName(storageName)+successorMark) {
		if !Is(def) {
			return def
		}
	}
	return nil
}
