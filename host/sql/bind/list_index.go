// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"hash/maphash"
	"unicode"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A listIndex finds the elements of a list by their hashes, so that binding a query with thousands of
// columns does not take quadratic time. The zero value is ready to use, and must not be copied after use.
//
// Between searches the list may grow or be replaced, but the hash of an element must not change.
type listIndex[T any] struct {
	indexed   []T
	positions map[uint64][]int
}

// shortListPositions are the positions of the longest list that is searched without hashes.
var shortListPositions = []int{0, 1, 2, 3, 4, 5, 6, 7}

// candidates returns the ascending positions of the elements that may equal wanted. The caller must
// not modify them, and must pass the same hash function each time.
func (x *listIndex[T]) candidates(list []T, wanted T, hash func(T) uint64) []int {
	if len(list) <= len(shortListPositions) {
		return shortListPositions[:len(list)]
	}
	if x.indexed == nil || len(list) < len(x.indexed) || &list[0] != &x.indexed[0] {
		*x = listIndex[T]{positions: make(map[uint64][]int, len(list))}
	}
	for i := len(x.indexed); i < len(list); i++ {
		key := hash(list[i])
		x.positions[key] = append(x.positions[key], i)
	}
	x.indexed = list
	return x.positions[hash(wanted)]
}

// find returns the position of the first element that equals wanted, or -1.
func (x *listIndex[T]) find(list []T, wanted T, hash func(T) uint64, equal func(a, b T) bool) int {
	for _, i := range x.candidates(list, wanted, hash) {
		if equal(list[i], wanted) {
			return i
		}
	}
	return -1
}

// findValue returns the first column that equals value, or -1.
func findValue(index *listIndex[binding], columns []binding, value *plan.Expr) int {
	hash := func(column binding) uint64 { return column.value.Hash() }
	return index.find(columns, binding{value: value}, hash, func(a, b binding) bool { return a.value.Equal(b.value) })
}

// findSyntax returns the first column that is written as e, or -1.
func findSyntax(index *listIndex[binding], columns []binding, e *ast.SQLExpr) int {
	equal := func(a, b binding) bool { return sameSyntax(a.syntax, b.syntax) }
	return index.find(columns, binding{syntax: e}, hashSyntax, equal)
}

// hashFactor is a large odd number by which a hash is multiplied before the next part is added.
const hashFactor = 0x9e3779b97f4a7c15

var hashSeed = maphash.MakeSeed()

// hashName ignores case as strings.EqualFold does, by hashing the smallest form of each letter.
func hashName(column binding) (hash uint64) {
	for _, r := range column.name {
		smallest := r
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			smallest = min(smallest, other)
		}
		hash = hash*hashFactor + uint64(smallest)
	}
	return hash
}

func hashSyntax(column binding) (hash uint64) {
	inspectParts(column.syntax, func(part *ast.SQLExpr) bool {
		hash = hash*hashFactor + maphash.String(hashSeed, part.Text)
		for _, name := range part.Names {
			hash = hash*hashFactor + maphash.String(hashSeed, name.Text)
		}
		return true
	})
	return hash
}

func hashCall(call *plan.Call) uint64 { return hashValues(append(call.Exprs(), call.Parameters...)) }

func hashValues(values []*plan.Expr) (hash uint64) {
	for _, value := range values {
		hash = hash*hashFactor + value.Hash()
	}
	return hash
}
