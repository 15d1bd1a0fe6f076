// SPDX-License-Identifier: Apache-2.0

package state

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// handle holds a pointer to an object of Pebble without naming its type. It is safe for concurrent
// use, and its zero value holds nil.
//
// Go compiles the methods of a generic type again in every package that can reach it through the
// fields or method signatures of an imported type. Pebble has many such types, which would cost each
// importer of this package seconds. So the types that Store reaches keep Pebble in a handle, and the
// code that passes it around is written as functions instead of methods.
type handle struct{ pointer atomic.Value }

// set stores a pointer, which must have the same type in each call.
func (h *handle) set(pointer any) { h.pointer.Store(pointer) }

// pointerIn returns the pointer in h, or nil if none was set.
func pointerIn[T any](h *handle) *T {
	pointer := h.pointer.Load()
	if pointer == nil {
		return nil
	}
	return pointer.(*T)
}

func dbIn(h *handle) *pebble.DB { return pointerIn[pebble.DB](h) }

func snapshotIn(h *handle) *pebble.Snapshot { return pointerIn[pebble.Snapshot](h) }

// entryWriter is an sstable.Writer. It is an interface for the same reason that handle exists.
type entryWriter interface {
	Set(key, value []byte) error
	Delete(key []byte) error
	Close() error
}
