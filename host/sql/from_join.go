// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

const lookupHint = "write FROM t [LEFT] JOIN map ON map.key = t.column"

func (c *compiler) join(j *ast.Join, with *namedQueries) *scope {
	c.joins++
	if c.joins > MaxJoins {
		c.fail(fault.SQLLimit, fmt.Sprintf("a query has at most %d joins", MaxJoins), splitHint)
	}
	left := c.from(j.Left, with)
	defer c.at(j.Right.Span)()
	if j.Right.Unnest != nil {
		return c.joinUnnest(j, left)
	}
	name := j.Right.Name.Text
	hashMap, isLookup := c.find(ident.KindHashMap, name).(*ast.CreateHashMap)
	if isLookup && with.find(name) == nil && c.find(ident.KindRelay, name) == nil {
		return c.joinHashMap(j, left, hashMap)
	}
	right := c.from(j.Right, with)
	// A constant column must belong to its side, so that it can be a key.
	c.materialize(left, (*value).readsNoColumn)
	c.materialize(right, (*value).readsNoColumn)

	node := &join{kind: j.Type, asOf: j.AsOf}
	for _, condition := range c.joinConditions(j, left, right) {
		// A condition on one side can filter that side, unless its rows are kept without a match.
		switch {
		case !j.Type.KeepsLeft() && left.relation.columns.covers(condition):
			c.filter(left.relation, condition)
		case !j.Type.KeepsRight() && right.relation.columns.covers(condition):
			c.filter(right.relation, condition)
		default:
			node.on = append(node.on, condition)
		}
	}
	if j.Type.KeepsRight() {
		c.padWithNulls(left)
	}
	if j.Type.KeepsLeft() {
		c.padWithNulls(right)
	}
	node.left = left.relation
	node.right = right.relation
	return &scope{relation: c.newRelation(node, nil, node.left, node.right), bindings: c.joinBindings(j, left, right)}
}

// padWithNulls computes the values of s before an outer join, so that even a constant is null without a match.
func (c *compiler) padWithNulls(s *scope) {
	for _, col := range c.materialize(s, func(*value) bool { return true }) {
		col.optional = true
	}
	s.replaceValues(func(v *value) *value { return v.with(func(v *value) { v.optional = true }) })
}

// joinConditions returns the conjuncts of ON or USING.
func (c *compiler) joinConditions(j *ast.Join, left, right *scope) (conditions []*value) {
	if j.On != nil {
		both := &scope{bindings: slices.Concat(left.bindings, right.bindings)}
		return (&binder{compiler: c, from: both, clause: "ON"}).condition(j.On).conjuncts()
	}
	for i, name := range j.Using {
		op := "="
		if j.AsOf && i == len(j.Using)-1 {
			op = ">="
		}
		x := left.bindings[c.mustLookUp(left.bindings, "", name)]
		y := right.bindings[c.mustLookUp(right.bindings, "", name)]
		conditions = append(conditions, c.compare(op, x.value, y.value))
	}
	return conditions
}

// joinBindings returns the names of both sides. A column of USING appears once, in the place of the left one.
func (c *compiler) joinBindings(j *ast.Join, left, right *scope) []binding {
	for _, name := range j.Using {
		at := c.mustLookUp(left.bindings, "", name)
		x, y := &left.bindings[at], &right.bindings[c.mustLookUp(right.bindings, "", name)]
		merged := binding{name: x.name, value: x.value}
		if j.Type == ast.RightJoin {
			merged.value = y.value
		} else if j.Type == ast.FullJoin {
			merged.value = coalesce(c, []*value{x.value, y.value})
		}
		x.qualifiedOnly = true
		y.qualifiedOnly = true
		left.bindings = slices.Insert(left.bindings, at, merged)
	}
	return slices.Concat(left.bindings, right.bindings)
}

func (c *compiler) joinUnnest(j *ast.Join, left *scope) *scope {
	keepsEmpty := j.Type == ast.LeftJoin && j.On != nil && j.On.Kind == ast.SQLBool && j.On.Text == "true"
	if j.Type != ast.InnerJoin && !keepsEmpty || j.AsOf {
		c.fail(fault.SQLUnsupported, "this outer join with UNNEST is not supported",
			unnestHint+", or LEFT JOIN UNNEST(list) AS u(x) ON TRUE")
	}
	list := (&binder{compiler: c, from: left, clause: "UNNEST"}).bind(j.Right.Unnest)
	if keepsEmpty && list.typ.IsList() {
		list = c.conditional([]*value{c.apply("(count(@1) > 0)", list), list, c.listOfNull(list)})
	}
	right := &scope{bindings: []binding{{name: cmp.Or(j.Right.Alias.Text, "unnest"), value: c.unnest(left, list)}}}
	c.rename(right, j.Right.Alias.Text, j.Right.Columns)
	for _, condition := range c.joinConditions(j, left, right) {
		c.filter(left.relation, condition)
	}
	return &scope{relation: left.relation, bindings: c.joinBindings(j, left, right)}
}

// joinHashMap turns the columns of a hash map into lookups by the key that ON compares with its own.
func (c *compiler) joinHashMap(j *ast.Join, left *scope, hashMap *ast.CreateHashMap) *scope {
	codec := c.find(ident.KindCodec, string(hashMap.Codec.Name))
	if j.Type.KeepsRight() || j.AsOf || codec == nil {
		c.fail(fault.SQLUnsupported, "this join with a hash map is not supported", lookupHint)
	}
	fields := c.fieldsOf(codec)
	right := c.readRelay(newStream(""), fields)
	c.rename(right, cmp.Or(j.Right.Alias.Text, j.Right.Name.Text), j.Right.Columns)
	fieldNames := map[*column]ident.Name{}
	for i, v := range right.values() {
		fieldNames[v.column] = fields[i].name
	}

	// All conditions are tested on the entry that is found, so a key that was rounded matches nothing.
	conditions := c.joinConditions(j, left, right)
	var key *value
	for _, condition := range conditions {
		x, op, y := condition.comparison(func(x, y *value) bool {
			return left.relation.columns.covers(x) && fieldNames[widenedColumn(y)] == hashMap.Key.Name
		})
		if op == "=" {
			key = c.convert(x, widenedColumn(y).typ, "TRY_CAST")
		}
	}
	if key == nil {
		c.fail(fault.SQLUnsupported, "the ON clause needs an equality with the hash map's key, `"+string(hashMap.Key.Name)+"`",
			lookupHint)
	}
	lookUp := func(v *value) *value {
		name, ok := fieldNames[v.column]
		if !ok {
			return nil
		}
		// The table can be replaced between an insertion and its retraction.
		found := c.call(string(ast.LookupFunction), c.string(string(hashMap.DefName())), key, c.string(string(name)))
		found.volatile = true
		return found
	}
	matches := c.rewrite(c.logic("and", conditions), lookUp)
	right.replaceValues(lookUp)
	if j.Type == ast.InnerJoin {
		left.relation.conditions = append(left.relation.conditions, matches)
	} else {
		right.replaceValues(func(v *value) *value { return c.onlyIf(matches, v) })
	}
	s := &scope{relation: left.relation, bindings: c.joinBindings(j, left, right)}
	c.materialize(s, isVolatile)
	return s
}

// widenedColumn returns the column that v reads, possibly through an implicit cast, or nil.
func widenedColumn(v *value) *column {
	if v.source == nil && len(v.args) == 1 {
		return v.args[0].column
	}
	return v.column
}
