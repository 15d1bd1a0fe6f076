// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A stream is the rows of a relay, with conditions and expressions that its next reader applies.
type stream struct {
	relay ident.Name
	// table is set if the relay is that of a table or of its private copy.
	table *ast.CreateTable
	// columns has the NSPL expression of each column over the fields of the relay. sources has the SQL of
	// those that are computed.
	columns, sources map[*column]string
	conditions       []*value
	partitioning
	// weighted means that the relay has a weight field, and that rows can be retracted.
	weighted bool
	// distinct means that the result table of the view must remove duplicates.
	distinct bool
	// unbounded means that the number of rows that are not retracted may grow for ever.
	unbounded bool
	// times has the columns that bound the event time. lateness is the delay of the watermark in
	// nanoseconds. It is zero behind an operator that has already waited for it.
	times    map[*column]eventTime
	lateness int64
}

// eventTime relates a DATETIME value to the event time of its row, which is never after value + offset.
// So no more rows with a value v arrive once the watermark has passed v + offset.
type eventTime struct {
	offset int64
	// exact means that the event time equals value + offset.
	exact bool
	// window is set for a window bound. The bounds of one window share it, and agree in value + offset.
	window *column
}

// partitioning is the branch of a private relay. It is zero for other relays, and unbranched ones.
type partitioning struct {
	branch ident.Name
	// assignments compute the key of the branch from the fields of a row.
	assignments string
	// keys are the columns that determine the bucket, or nil if those are not known.
	keys []*column
}

func newStream(relay ident.Name) *stream {
	return &stream{relay: relay, columns: map[*column]string{}, sources: map[*column]string{}, times: map[*column]eventTime{}}
}

// timeOf reports whether a value bounds the event time, and how.
func (s *stream) timeOf(v *value) (t eventTime, ok bool) {
	base, shift := v.unshift()
	t, ok = s.times[base.column]
	t.offset -= shift
	return t, ok && !s.weighted && max(t.offset, -t.offset) <= int64(MaxDuration)
}

// evaluate returns the NSPL expression of v over the relay of s.
func (c *compiler) evaluate(s *stream, v *value) string {
	if v.volatile && s.weighted {
		c.rejectVolatile(v)
	}
	return v.render(s.columns)
}

func (c *compiler) rejectVolatile(v *value) {
	for at := slices.IndexFunc(v.args, isVolatile); at >= 0; at = slices.IndexFunc(v.args, isVolatile) {
		v = v.args[at]
	}
	var hint string
	if v.op == opNow {
		hint = "for the time at which a row arrived, add a column AS now() to its table; " +
			"to find keys that have fallen silent, group a SESSION over that column"
	}
	c.failIn(v, fault.SQLVolatile, cmp.Or(v.sql(), "a lookup in a hash map")+
		" could have another value when the row is retracted or matched again", hint)
}

// define adds a computed column to s.
func (c *compiler) define(s *stream, col *column, v *value) {
	s.columns[col] = c.evaluate(s, v)
	s.sources[col] = v.sql()
	if t, ok := s.timeOf(v); ok {
		s.times[col] = t
	}
}

// sql returns the SQL of v, or of what it converts, for messages. It is empty if there is none.
func (v *value) sql() string {
	if e := cmp.Or(v.source, v.reference); e != nil {
		return fmt.Sprintf("%.200s", sqlText(e))
	}
	if len(v.args) > 0 {
		return v.args[0].sql()
	}
	return ""
}

// A field is a field of a generated schema, with its value.
type field struct {
	name         ident.Name
	externalName string
	value        *value
}

func (f field) sqlName() string { return cmp.Or(f.externalName, string(f.name)) }

// A record lists the fields that are sent to an operator.
type record struct {
	fields []field
	// names finds a field by the id of its value.
	names map[int]ident.Name
}

func (c *compiler) recordOf(columns columnSet) *record {
	r := &record{names: map[int]ident.Name{}}
	for _, col := range columns.sorted() {
		c.fieldFor(r, c.read(col))
	}
	return r
}

func (r *record) values() (values []*value) {
	for _, f := range r.fields {
		values = append(values, f.value)
	}
	return values
}

// fieldFor returns the field of r that holds v, which it adds if there is none.
func (c *compiler) fieldFor(r *record, v *value) string {
	if r.names[v.id] == "" {
		col := v.column
		if col == nil {
			col = c.columnFor(v)
		}
		r.names[v.id] = col.field
		r.fields = append(r.fields, field{name: col.field, value: v})
	}
	return string(r.names[v.id])
}

// fieldsFor is fieldFor for several values. It omits repetitions.
func (c *compiler) fieldsFor(r *record, values []*value) (names []string) {
	for _, v := range values {
		name := c.fieldFor(r, v)
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// partitionBy returns a partitioning in which rows with equal keys meet. The keys are added to r.
func (c *compiler) partitionBy(s *stream, r *record, keys []*value) partitioning {
	if len(keys) == 0 {
		return partitioning{}
	}
	c.fieldsFor(r, keys)
	missing := func(col *column) bool {
		return !slices.ContainsFunc(keys, func(v *value) bool { return v.column == col })
	}
	if s.keys != nil && !slices.ContainsFunc(s.keys, missing) {
		return s.partitioning
	}
	return c.buckets(c.bucketBranch(keys), r, keys)
}

// bucketBranch generates a branch for the hashes of keys.
func (c *compiler) bucketBranch(keys []*value) ident.Name {
	bucket := &value{valueType: valueType{typ: integerType, sensitive: slices.ContainsFunc(keys, isSensitive)}}
	return c.branch([]field{{name: ast.GroupKeyField, value: bucket}})
}

func isSensitive(v *value) bool { return v.sensitive }

// buckets returns the partitioning by the hash of keys. A few of them are enough to spread the rows.
func (c *compiler) buckets(branch ident.Name, r *record, keys []*value) partitioning {
	const maxHashed = 4
	hash := "0"
	var columns []*column
	for _, v := range keys {
		if v.typ.IsScalar() && len(columns) < maxHashed {
			hash = fmt.Sprintf("key_bucket(message.`%s`, %s)", c.fieldFor(r, v), hash)
			columns = append(columns, v.column)
		}
	}
	if slices.Contains(columns, nil) {
		columns = nil
	}
	return partitioning{branch: branch, assignments: assignment(ast.GroupKeyField, hash), keys: columns}
}

// send applies the conditions of s and writes a record to a new relay.
func (c *compiler) send(s *stream, r *record, p partitioning) *stream {
	name := c.privateName()
	c.schema(name, r.fields, s.weighted)
	return c.sendTo(name, name, s, r.fields, p)
}

// sendTo is send with a given name for the relay, and an existing schema.
func (c *compiler) sendTo(relay, schema ident.Name, s *stream, fields []field, p partitioning) *stream {
	c.relay(relay, schema, p.branch)
	name := c.privateName()
	out := s.successor(relay)
	out.partitioning = p
	var set []string
	for _, f := range fields {
		set = append(set, assignment(f.name, c.evaluate(s, f.value)))
		c.explain(name, f.name, cmp.Or(s.sources[f.value.column], f.value.sql()))
		if f.value.column != nil {
			out.columns[f.value.column] = inputField(f.name)
		}
	}
	var filter string
	if len(s.conditions) > 0 {
		filter = "FILTER WHERE " + c.conjunction(name, s.conditions, s.columns)
	}
	kind, key := "REINGESTOR", ""
	if p.branch != "" && p.branch == s.branch {
		kind = "JUNCTION"
	} else if p.branch != "" {
		key = fmt.Sprintf("BRANCHED BY `%s` SET %s", p.branch, p.assignments)
	}
	c.emit("CREATE %s `%s` FROM `%s` %s TO `%s` %s %s", kind, name, s.relay, filter, relay, setClause(set, s.weight()), key)
	return out
}

// weight returns the NSPL expression of a row's weight, or "" if s is not weighted.
func (s *stream) weight() string {
	if !s.weighted {
		return ""
	}
	return inputField(ast.WeightField)
}

// conjunction returns the condition of an operator. A part that can fail sees only rows that passed the
// earlier ones.
func (c *compiler) conjunction(operator ident.Name, conditions []*value, columns map[*column]string) string {
	var sources, guards, plain []string
	for _, v := range conditions {
		if v.fallible && len(plain) > 0 {
			guards = append(guards, "WHEN NOT coalesce("+strings.Join(plain, " AND ")+", FALSE) THEN FALSE")
			plain = nil
		}
		plain = append(plain, v.render(columns))
		sources = append(sources, v.sql())
	}
	c.explain(operator, "", strings.Join(slices.Compact(sources), " AND "))
	if len(guards) == 0 {
		return strings.Join(plain, " AND ")
	}
	return "CASE " + strings.Join(guards, " ") + " ELSE " + strings.Join(plain, " AND ") + " END"
}

// successor returns a stream without columns that has the other properties of s.
func (s *stream) successor(relay ident.Name) *stream {
	out := newStream(relay)
	out.partitioning = s.partitioning
	out.weighted = s.weighted
	out.unbounded = s.unbounded
	out.times = maps.Clone(s.times)
	out.lateness = s.lateness
	return out
}

// A step is a stateful operator.
type step struct {
	// kind has its keywords, and clauses the text between its name and its route.
	kind, clauses string
	// results has the NSPL expression of each column in its route.
	results map[*column]string
	calls   []*call
	// weighted means that it emits retractions.
	weighted bool
}

// generate emits an operator that reads in, and a relay for the needed columns of its results.
func (c *compiler) generate(name ident.Name, in *stream, op step, needed columnSet) *stream {
	out := in.successor(c.privateName())
	out.weighted = op.weighted
	fields := c.recordOf(needed).fields
	var set, calls []string
	for _, f := range fields {
		set = append(set, assignment(f.name, op.results[f.value.column]))
		out.columns[f.value.column] = inputField(f.name)
	}
	for _, a := range op.calls {
		if a.source != nil {
			calls = append(calls, sqlText(a.source))
			c.explain(name, a.result.field, sqlText(a.source))
		}
	}
	c.explain(name, "", strings.Join(calls, ", "))
	c.schema(out.relay, fields, out.weighted)
	c.relay(out.relay, out.relay, out.branch)
	c.emit("CREATE %s `%s` %s TO `%s` %s", op.kind, name, op.clauses, out.relay, setClause(set, out.weight()))
	return out
}

// warnOfGrowth warns that an operator keeps what for ever, if its input has no bound.
func (c *compiler) warnOfGrowth(in *stream, what string) { c.warnOfGrowthWithHint(in, what, "") }

// warnOfGrowthWithHint is warnOfGrowth with a hint that replaces the default one, unless it is empty.
func (c *compiler) warnOfGrowthWithHint(in *stream, what, hint string) {
	if in.unbounded {
		c.warn(fault.SQLUnbounded, "the state of `"+string(c.name)+"` grows without bound: it keeps "+what, hint)
	}
}
