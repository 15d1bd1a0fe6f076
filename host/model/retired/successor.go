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

// A continuation is a successor that its inputs take for the same reader too, so that no view sends it the
// current rows again. Its storage name is the ReaderName of its predecessor, continuationMark and a counter.
const continuationMark = successorMark + "_"

// ReaderName returns the name by which its inputs know the emitter with a storage name.
func ReaderName(storageName ident.Name) ident.Name {
	name, _, _ := strings.Cut(string(storageName), continuationMark)
	return ident.Name(name)
}

// WriterName returns the name by which its sink knows the emitter with a storage name.
func WriterName(storageName ident.Name) ident.Name {
	name, _, _ := strings.Cut(string(storageName), successorMark)
	return ident.Name(name)
}

// SuccessorName returns the storage name for the successor of an emitter in c.
func SuccessorName(c catalog.Catalog, storageName ident.Name) ident.Name {
	return nextName(c, ReaderName(storageName), successorMark)
}

// ContinuationName returns the storage name for the continuation of an emitter in c.
func ContinuationName(c catalog.Catalog, storageName ident.Name) ident.Name {
	return nextName(c, storageName, continuationMark)
}

// nextName raises the counter after a mark until the name is free.
func nextName(c catalog.Catalog, storageName ident.Name, mark string) ident.Name {
	stem, counter, _ := strings.Cut(string(storageName), mark)
	n, _ := strconv.Atoi(counter) // 0 for the first emitter
	for {
		n++
		name := ident.Name(fmt.Sprintf("%.*s%s%d", maxStemBytes, stem, mark, n))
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

// ContinuesExactlyOnce reports whether a change retires an exactly-once emitter and gives it a continuation. That
// starts without the origins of the earlier rows, so none of them may be redelivered after the change.
func ContinuesExactlyOnce(after catalog.Catalog, emitter ast.Definition) bool {
	stored := emitter.Head().StoredAs()
	if Is(emitter) || !ast.IsExactlyOnce(emitter) || !Is(after.FindStored(ident.KindEmitter, stored)) {
		return false
	}
	next := SuccessorOf(after, stored)
	return next != nil && ReaderName(next.Head().StoredAs()) == ReaderName(stored)
}
