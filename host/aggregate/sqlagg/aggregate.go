// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// Mode describes how rows reach an accumulator.
type Mode uint8

// The modes.
const (
	// Growing rows come in a meaningful order, and are never removed.
	Growing Mode = iota
	// Sliding rows come in a meaningful order, and are removed in the same order.
	Sliding
	// Arriving rows are never removed. Their order only breaks ties.
	Arriving
	// Weighted rows are added and retracted in any order, which does not affect the result.
	Weighted
)

func (m Mode) ordered() bool { return m == Growing || m == Sliding }
func (m Mode) removes() bool { return m == Sliding || m == Weighted }

// An Aggregate is a valid Call. It is immutable, and safe for concurrent use.
type Aggregate struct {
	// Call has the canonical name of the function, and no DISTINCT or ORDER BY that is without effect.
	Call
	Type types.Type
	// Optional means that the result is null without rows. Otherwise it is 0.
	Optional bool

	mode     Mode
	argTypes []types.Type
	result   resultFunc
	// required lists the columns in which a null drops the row.
	required []int
	// stored is the number of leading arguments that form the payload of an item. A payload without nulls
	// has at least payloadSize bytes.
	stored, payloadSize int

	// add is nil unless the aggregate keeps totals, which have the given numbers of elements.
	add                   func(t *totals, values []byte, weight int64)
	counters, sums, reals int

	// The key of an entry has these parts in turn: primary, Order, ties, a digest of the payload if
	// exactKey is set, and the position of the row if positioned is set.
	primary, ties        []SortKey
	exactKey, positioned bool
	// reversed sorts later positions and greater ties first.
	reversed bool
	// picksText is set for min and max of text or bytes, which compare whole values where keys are truncated.
	picksText bool
	// limit is the number of leading values that the result depends on, or 0 for all.
	limit int64
	// cursors is the number of ranks that the result reads.
	cursors int
}

// resultFunc implements Accumulator.AppendResult. For an optional result, it is called only if there are rows.
type resultFunc func(acc *Accumulator, dst []byte) ([]byte, error)

// A TypeError reports an argument of the wrong type.
type TypeError struct {
	// Need is a clause such as "SUM needs numbers".
	Need string
	Got  types.Type
}

func (e *TypeError) Error() string { return e.Need + ", not " + e.Got.String() }

// Bind checks a call over columns of the given types. Its errors are written for users.
func Bind(c Call, columns []types.Type, mode Mode) (*Aggregate, error) {
	f := byName[c.Function]
	if f == nil {
		return nil, fmt.Errorf("there is no aggregate named %s", c.Function)
	}
	c.Function = f.name()
	a := &Aggregate{Call: c, Optional: true, mode: mode, required: c.Args, stored: len(c.Args)}
	if err := a.checkArguments(f, columns); err != nil {
		return nil, err
	}
	if f.traits&orderSensitive == 0 {
		a.Order = nil
	}
	if f.traits&idempotent != 0 && len(a.Parameters) == 0 {
		a.Distinct = false
	}
	if err := f.bind(a); err != nil {
		return nil, err
	}
	if a.Type.Depth() > types.MaxDepth {
		return nil, a.errorf("would return more than %d levels of nesting", types.MaxDepth)
	}

	if a.add != nil && a.Distinct {
		a.sortByArguments()
	}
	for _, t := range a.argTypes[:a.stored] {
		if t.IsScalar() && !t.Has(types.String, types.Bytes) {
			a.payloadSize += t.FixedBytes()
		}
		// Equal values can differ, as 1 month and 30 days do. A retraction must remove the right one.
		if t.Has(types.F32, types.F64, types.Interval) && !a.Distinct && a.add == nil && !a.positioned {
			a.exactKey = mode.removes() || a.Type.IsList()
		}
	}
	return a, nil
}

func (a *Aggregate) checkArguments(f *function, columns []types.Type) error {
	if slices.ContainsFunc(a.Columns(), func(at int) bool { return at < 0 || at >= len(columns) }) {
		return a.errorf("reads a field that does not exist")
	}
	if !f.accepts(len(a.Args), len(a.Parameters)) || a.Distinct && len(a.Args) == 0 {
		return a.errorf("has the wrong number of arguments; it is %s", Signature(a.Function))
	}
	for _, at := range a.Filter {
		if columns[at].Scalar != types.Bool {
			return &TypeError{"FILTER needs a condition", columns[at]}
		}
	}
	for _, at := range a.Args {
		if !f.class.has(columns[at].Scalar) {
			return &TypeError{strings.ToUpper(a.Function) + " needs " + f.class.name, columns[at]}
		}
		a.argTypes = append(a.argTypes, columns[at])
	}
	return nil
}

// errorf returns an error whose text starts with the name of the function.
func (a *Aggregate) errorf(format string, args ...any) error {
	return errors.New(strings.ToUpper(a.Function) + " " + fmt.Sprintf(format, args...))
}

func (a *Aggregate) overflow() error { return a.errorf("does not fit %s", a.Type) }

func (a *Aggregate) sortByArguments() {
	for _, at := range a.Args {
		a.primary = append(a.primary, SortKey{Column: at})
	}
}

// breakTies orders rows with equal keys by their position if byPosition is set, and else by their value.
func (a *Aggregate) breakTies(byPosition bool) {
	a.positioned = byPosition
	if !byPosition {
		a.ties = []SortKey{{Column: a.Args[0], Descending: a.reversed}}
	}
}

func (a *Aggregate) hasEntries() bool { return a.add == nil || a.Distinct }

// Bounded reports whether an accumulator holds at most one value. It then needs no Store.
func (a *Aggregate) Bounded() bool { return !a.hasEntries() || a.limit == 1 && !a.mode.removes() }

// Grows reports whether an accumulator stores every row, or every distinct value.
func (a *Aggregate) Grows() bool { return a.hasEntries() && (a.limit == 0 || a.mode.removes()) }

// Scans reports whether computing a result reads all stored values.
func (a *Aggregate) Scans() bool {
	return a.add == nil && a.limit == 0 && a.cursors == 0 && a.Function != "mode"
}
