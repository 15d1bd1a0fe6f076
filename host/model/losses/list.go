// SPDX-License-Identifier: Apache-2.0

// Package losses decides what a change of a domain loses. It is pure.
//
// Compare takes the definitions before and after a change, and lists each piece of state that ends.
// For each it says whether the same result can be computed again. That needs two things:
//
//   - Complete history: the input is stored, or its source can be read again.
//   - A repeatable query: one without lookup joins, now() and other volatile functions.
//
// For example, replacing the query of a view that sums the rows of an endpoint gives the items
//
//	VIEW totals   keyed state   lost: the earlier rows of TABLE sales cannot be read again
//	VIEW totals   stored rows   lost: the earlier rows of TABLE sales cannot be read again
//
// Over a writable table, both would be Recomputed. Plans, rejections, warnings, marks and restore
// points all follow from this list. Expiry and failures are not changes, and are outside it. But a
// change that sets or shortens a retention is a loss, and expired rows are missing from history.
package losses

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
)

// State is a kind of stored state.
type State string

// The kinds of state.
const (
	// StoredRows are the rows of a table, a view or a materialized relay.
	StoredRows State = "stored rows"
	// OldRows are the stored rows that a new or shorter retention deletes.
	OldRows State = "old rows"
	// KeyedState is that of aggregations, joins, windows and deduplicators.
	KeyedState State = "keyed state"
	// GuestState is that of a WASM processor or a table function.
	GuestState State = "guest state"
	// DeadLetters are the failed rows of a table or view, with their corrections.
	DeadLetters State = "dead letters"
	// Queue is what an emitter stores: unwritten rows, and the record of those that it has written.
	Queue State = "queue"
	// Position is how far a source or another input has been read.
	Position State = "position"
	// Delivery is the promise of an exactly-once emitter that its target has each row once.
	Delivery State = "exactly-once guarantee"
)

// Recovery reports whether state that ends can be computed again with the same result. Greater values
// are worse.
type Recovery uint8

const (
	// Recomputed state follows from other state that is stored.
	Recomputed Recovery = iota
	// CheckedReplay needs a source to have all its records. A replay shows that before the state ends.
	// If it finds a gap, the change is planned again, and the state is then Lost.
	CheckedReplay
	// UncheckedReplay also needs all records of a source, but the state ends before anything reads them.
	UncheckedReplay
	// Lost state cannot be computed again.
	Lost
)

// An Item is the state of one kind that ends in one object.
type Item struct {
	// Object is the table, view or NSPL definition that the user has declared, by its name before the
	// change. Successor is its name after the change, and zero if it is dropped.
	Object, Successor ident.Ref
	// Operators hold the state, and have their names from before the change. It is empty for a table or
	// view that stores nothing, but starts again.
	Operators []ident.Ref
	State     State
	Recovery  Recovery
	// Cause is why the state ends, as in "its query changes". Obstacle is why it may not be computed
	// again, and is empty if it is Recomputed. Both complete "because".
	Cause, Obstacle string
	// Wrong means that Successor will differ from its query over all earlier input, and must be marked.
	// State can be Lost without that, if no query needs it any more.
	Wrong bool
	// Input is the table or view whose rows are written again, if State is Delivery.
	Input ident.Ref
}

// IsLoss reports whether the state may be gone for good after the change.
func (i Item) IsLoss() bool { return i.Recovery >= UncheckedReplay }

// Dropped reports whether the change drops the object.
func (i Item) Dropped() bool { return i.Successor == ident.Ref{} }

// String describes an item that is not Recomputed, as in "VIEW totals loses its stored rows, because ...".
func (i Item) String() string {
	verb := " loses its "
	if i.Recovery != Lost {
		verb = " may lose its "
	}
	return astutil.ObjectOf(i.Object).String() + verb + string(i.State) + ", because " + i.Cause + " and " + i.Obstacle
}

// A List has all state that one change ends. The items of an object are adjacent, and the state that
// matters most to users comes first.
type List []Item

// HasLoss reports whether some item IsLoss.
func (l List) HasLoss() bool { return slices.ContainsFunc(l, Item.IsLoss) }

// Losses returns the first item that IsLoss of each object. That is what messages show.
func (l List) Losses() List { return l.AtLeast(UncheckedReplay) }

// AtLeast returns the first item of each object whose Recovery is no better than r.
func (l List) AtLeast(r Recovery) (items List) {
	for _, item := range l {
		if item.Recovery >= r && (len(items) == 0 || items[len(items)-1].Object != item.Object) {
			items = append(items, item)
		}
	}
	return items
}

// Operators returns the operators and materialized relays whose state ends, with or without a loss, by
// kind and name. It leaves out some kinds of state.
func (l List) Operators(except ...State) (operators []ident.Ref) {
	for _, item := range l {
		if !slices.Contains(except, item.State) {
			operators = append(operators, item.Operators...)
		}
	}
	slices.SortFunc(operators, catalog.CompareRefs)
	return operators
}
