// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// A pathExpr is a compiled SQL/JSON path, or a part of one. It passes each item that it selects to
// emit, and stops at the first error of either.
//
// A path is a first item and a chain of steps, each of which maps an item to any number of items.
// `$.lines[*] ? (@.price > 5)` starts with the document, takes a member, takes its elements, and
// keeps those for which a condition is true. In lax mode, the default, a step that needs an object
// applies to each element of an array, a step that needs an array takes a single item for one, and
// a missing part selects nothing. In strict mode these cases are errors.
type pathExpr func(s *pathState, emit pathSink) error

// A pathStep is a pathExpr that applies to one item.
type pathStep func(s *pathState, item *jsonValue, emit pathSink) error

type pathSink func(*jsonValue) error

// A pathCondition turns errPathData in its operands into the result unknown.
type pathCondition func(s *pathState) (pathTruth, error)

// pathTruth is ordered so that AND is the minimum of its operands, and OR the maximum.
type pathTruth int

const (
	pathFalse pathTruth = iota
	pathUnknown
	pathTrue
)

// maxPathItems bounds the items of one operand or result.
const maxPathItems = 1 << 20

// An evaluation may visit this many items, and more for each byte of its document and variables. Without a
// bound, a short path such as $[0,0][0,0].. would double its work with each step.
const (
	basePathVisits    = 1 << 20
	pathVisitsPerByte = 16
)

var (
	// errPathData is the only error that conditions and silent calls suppress.
	errPathData = invalid("the JSON document lacks a part that the path needs, or has one of another type")
	// errPathFound ends a search at its first item.
	errPathFound = errors.New("found")

	errPathWork = invalid("the JSON path visits the same items too often; use a more selective path")
)

// A pathState belongs to the evaluation of a path for one document.
type pathState struct {
	call   *Call
	strict bool
	// skipsMissing is set in lax mode, and for the steps after .** in either mode.
	skipsMissing    bool
	root, variables *jsonValue
	// current is the item @ of the innermost filter, and last the greatest index of the innermost subscript.
	current, last *jsonValue
	// visitsLeft is the number of items that steps and comparisons may still visit.
	visitsLeft int
}

// visit accounts for one item, and for some work on it in the unit of builtin.Row.Spend.
func (s *pathState) visit(work int) error {
	s.call.Spend(work)
	s.visitsLeft--
	if s.visitsLeft < 0 {
		return errPathWork
	}
	return nil
}

// missing returns the outcome of a step that does not find its part.
func (s *pathState) missing() error {
	if s.skipsMissing {
		return nil
	}
	return errPathData
}

// unwrapped returns the elements of an array in lax mode, and otherwise the item alone.
func (s *pathState) unwrapped(item *jsonValue) []*jsonValue {
	if item.kind == jsonArray && !s.strict {
		return item.parts
	}
	return []*jsonValue{item}
}

// collect returns the items of an expression. After an error, it has those that were selected before.
func (s *pathState) collect(x pathExpr) (items []*jsonValue, _ error) {
	err := x(s, func(item *jsonValue) error {
		if len(items) == maxPathItems {
			return errTooLong
		}
		items = append(items, item)
		return nil
	})
	return items, err
}

// number returns the value of an expression that must select exactly one number.
func (s *pathState) number(x pathExpr) (value *big.Rat, scale int, _ error) {
	items, err := s.collect(x)
	if err != nil || len(items) != 1 || items[0].kind != jsonNumber {
		return nil, 0, cmp.Or(err, errPathData)
	}
	return parseNumber(items[0].source)
}

func (emit pathSink) all(items []*jsonValue) error {
	for _, item := range items {
		if err := emit(item); err != nil {
			return err
		}
	}
	return nil
}

func jsonInteger(n int) *jsonValue { return &jsonValue{kind: jsonNumber, source: strconv.Itoa(n)} }

func jsonStringOf(text string) *jsonValue {
	return &jsonValue{kind: jsonString, source: string(appendJSONString(nil, text))}
}

// then applies a step to each item of x.
func (x pathExpr) then(step pathStep) pathExpr {
	return func(s *pathState, emit pathSink) error {
		return x(s, func(item *jsonValue) error {
			if err := s.visit(1 + len(item.parts)); err != nil {
				return err
			}
			return step(s, item, emit)
		})
	}
}

// unwrap replaces each array by its elements in lax mode.
func (x pathExpr) unwrap() pathExpr {
	return x.then(func(s *pathState, item *jsonValue, emit pathSink) error { return emit.all(s.unwrapped(item)) })
}

func memberStep(key string) pathStep {
	return func(s *pathState, item *jsonValue, emit pathSink) error {
		i, _ := item.find(key)
		if item.kind != jsonObject || i < 0 {
			return s.missing()
		}
		return emit(item.parts[i])
	}
}

func allMembers(s *pathState, item *jsonValue, emit pathSink) error {
	if item.kind != jsonObject {
		return s.missing()
	}
	return emit.all(item.parts)
}

func allElements(s *pathState, item *jsonValue, emit pathSink) error {
	if item.kind != jsonArray && s.strict {
		return s.missing()
	}
	return emit.all(item.asArray().parts)
}

// allLevels is the step .**, which selects an item and then everything inside it. As in PostgreSQL, it
// ignores an error of the later steps for the item itself, unless that is a scalar.
func allLevels(s *pathState, item *jsonValue, emit pathSink) error {
	defer func(outer bool) { s.skipsMissing = outer }(s.skipsMissing)
	s.skipsMissing = true
	err := emit(item)
	if err != nil && (item.kind < jsonArray || !errors.Is(err, errPathData)) {
		return err
	}
	return s.descend(item, emit)
}

// descend emits each part of an item, followed by its own parts.
func (s *pathState) descend(item *jsonValue, emit pathSink) error {
	s.call.Spend(1 + len(item.parts))
	for _, part := range item.parts {
		if err := emit(part); err != nil {
			return err
		}
		if err := s.descend(part, emit); err != nil {
			return err
		}
	}
	return nil
}

func typeMethod(_ *pathState, item *jsonValue, emit pathSink) error {
	return emit(jsonStringOf(jsonKindNames[item.kind]))
}

func sizeMethod(s *pathState, item *jsonValue, emit pathSink) error {
	if item.kind != jsonArray && s.strict {
		return s.missing()
	}
	return emit(jsonInteger(len(item.asArray().parts)))
}

// A pathRange is the subscript `from to to`. A single index is both of its bounds.
type pathRange struct{ from, to pathExpr }

func subscriptStep(ranges []pathRange) pathStep {
	return func(s *pathState, item *jsonValue, emit pathSink) error {
		if item.kind != jsonArray && s.strict {
			return s.missing()
		}
		elements := item.asArray().parts
		for _, r := range ranges {
			from, err := s.index(r.from, len(elements))
			if err != nil {
				return err
			}
			to, err := s.index(r.to, len(elements))
			if err != nil {
				return err
			}
			if !s.skipsMissing && (from < 0 || from > to || to >= len(elements)) {
				return errPathData
			}
			from = min(max(from, 0), len(elements))
			end := min(max(to+1, from), len(elements))
			if err := emit.all(elements[from:end]); err != nil {
				return err
			}
		}
		return nil
	}
}

// index evaluates a subscript for an array of some length, and drops its fraction.
func (s *pathState) index(x pathExpr, length int) (int, error) {
	defer func(outer *jsonValue) { s.last = outer }(s.last)
	s.last = jsonInteger(length - 1)
	value, _, err := s.number(x)
	if err != nil {
		return 0, err
	}
	whole := new(big.Int).Quo(value.Num(), value.Denom())
	if !whole.IsInt64() || whole.Int64() < math.MinInt32 || whole.Int64() > math.MaxInt32 {
		return 0, errPathData
	}
	return int(whole.Int64()), nil
}

func filterStep(condition pathCondition) pathStep {
	return func(s *pathState, item *jsonValue, emit pathSink) error {
		outer := s.current
		s.current = item
		truth, err := condition(s)
		s.current = outer
		if err != nil || truth != pathTrue {
			return err
		}
		return emit(item)
	}
}

// pathArithmetic is +, - or * of two single numbers.
func pathArithmetic(op string, left, right pathExpr) pathExpr {
	left, right = left.unwrap(), right.unwrap()
	return func(s *pathState, emit pathSink) error {
		x, xScale, xErr := s.number(left)
		y, yScale, yErr := s.number(right)
		if !errors.Is(yErr, errPathData) && yErr != nil { // it must not be suppressed with that of x
			return yErr
		}
		if err := cmp.Or(xErr, yErr); err != nil {
			return err
		}
		scale := max(xScale, yScale)
		switch op {
		case "+":
			x.Add(x, y)
		case "-":
			x.Sub(x, y)
		default:
			x.Mul(x, y)
			scale = xScale + yScale
		}
		return emit(&jsonValue{kind: jsonNumber, source: x.FloatString(scale)})
	}
}

func truthOf(holds bool) pathTruth {
	if holds {
		return pathTrue
	}
	return pathFalse
}

// unknownUnlessFatal returns the outcome of a condition whose operand has failed.
func unknownUnlessFatal(err error) (pathTruth, error) {
	if errors.Is(err, errPathData) {
		return pathUnknown, nil
	}
	return pathUnknown, err
}

// anyPair is true if a test holds for an item of left and one of right. In strict mode, one unknown
// pair makes it unknown.
func anyPair(left, right pathExpr, test func(x, y *jsonValue) pathTruth) pathCondition {
	return func(s *pathState) (pathTruth, error) {
		xs, err := s.collect(left)
		if err != nil {
			return unknownUnlessFatal(err)
		}
		ys, err := s.collect(right)
		if err != nil {
			return unknownUnlessFatal(err)
		}
		result := pathFalse
		for _, x := range xs {
			for _, y := range ys {
				if err := s.visit(len(x.source) + len(y.source)); err != nil {
					return pathUnknown, err
				}
				truth := test(x, y)
				if s.strict && truth == pathUnknown || !s.strict && truth == pathTrue {
					return truth, nil
				}
				result = max(result, truth)
			}
		}
		return result, nil
	}
}

// pathComparisons has the results of each operator for a left side that is less, equal and greater.
var pathComparisons = map[string][3]bool{
	"<": {true, false, false}, "<=": {true, true, false}, "==": {false, true, false}, ">=": {false, true, true},
	">": {false, false, true}, "!=": {true, false, true}, "<>": {true, false, true},
}

// compareItems is unknown unless both items are scalars of one kind, or one is null.
func compareItems(results [3]bool, x, y *jsonValue) pathTruth {
	switch {
	case x.kind == y.kind && x.kind < jsonArray:
		return truthOf(results[1+bytes.Compare(x.appendSortKey(nil), y.appendSortKey(nil))])
	case x.kind == jsonNull || y.kind == jsonNull: // null differs from other values, but has no order
		return truthOf(results[0] && results[2])
	}
	return pathUnknown
}

// existsCondition stops at the first item in lax mode. In strict mode, a later error still counts.
func existsCondition(x pathExpr) pathCondition {
	return func(s *pathState) (pathTruth, error) {
		found, err := s.exists(x)
		if err != nil {
			return unknownUnlessFatal(err)
		}
		return truthOf(found), nil
	}
}

func (s *pathState) exists(x pathExpr) (found bool, _ error) {
	err := x(s, func(*jsonValue) error {
		found = true
		if s.strict {
			return nil
		}
		return errPathFound
	})
	if errors.Is(err, errPathFound) {
		return true, nil
	}
	return found, err
}

// startPath prepares a call with the arguments document, path, variables and silent.
func (c *Call) startPath(doc *jsonValue) (*pathState, error) {
	if c.path == nil || c.path.text != c.Args[1] {
		path, err := compilePath(c.Args[1])
		if err != nil {
			return nil, err
		}
		c.path = path
	}
	variables, err := parseJSON(c.Args[2])
	if err != nil || variables.kind != jsonObject {
		return nil, invalid("the variables of a JSON path must be an object")
	}
	return &pathState{
		call: c, strict: c.path.strict, skipsMissing: !c.path.strict, root: doc, variables: variables,
		visitsLeft: basePathVisits + pathVisitsPerByte*(len(c.Args[0])+len(c.Args[2])),
	}, nil
}

// unlessSilent replaces errPathData by another outcome in a silent call.
func (c *Call) unlessSilent(err, outcome error) error {
	if errors.Is(err, errPathData) && c.Args[3] == "true" {
		return outcome
	}
	return err
}

func pathExists(c *Call, doc *jsonValue) (string, error) {
	s, err := c.startPath(doc)
	if err != nil {
		return "", err
	}
	found, err := s.exists(c.path.items)
	return strconv.FormatBool(found), c.unlessSilent(err, errNull)
}

// pathQuery returns the texts of the items. A silent call keeps those that precede an error.
func pathQuery(c *Call, doc *jsonValue) (texts []*string, _ error) {
	s, err := c.startPath(doc)
	if err != nil {
		return nil, err
	}
	size := 0
	err = c.path.items(s, func(item *jsonValue) error {
		size += len(item.source)
		if size > types.MaxPayload || len(texts) == maxPathItems {
			return errTooLong
		}
		texts = append(texts, &item.source)
		return nil
	})
	return texts, c.unlessSilent(err, nil)
}

func pathQueryArray(c *Call, doc *jsonValue) (string, error) {
	items, err := pathQuery(c, doc)
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = *item
	}
	return "[" + strings.Join(texts, ", ") + "]", err
}

// pathMatch returns the one boolean or null that a path must select.
func pathMatch(c *Call, doc *jsonValue) (string, error) {
	items, err := pathQuery(c, doc)
	switch {
	case err != nil:
		return "", err
	case len(items) == 1 && (*items[0] == "true" || *items[0] == "false"):
		return *items[0], nil
	case len(items) == 1 && *items[0] == "null":
		return "", errNull
	}
	return "", c.unlessSilent(errPathData, errNull)
}
