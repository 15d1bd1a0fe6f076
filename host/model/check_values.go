// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/httpcheck"
)

// The values of error.operation for a Computed.
const (
	opValues  = "values"
	opInvoke  = "invoke"
	opPublish = "publish"
)

// sinkValues compiles VALUES. terms is nil if the connector is unknown; any key and type then passes.
func (n *node) sinkValues(def *ast.CreateEmitter, plan *Emitter, terms *descriptor.Sink) {
	values, open := def.Sink.Values, terms == nil || terms.AnyValues
	var known []descriptor.Column
	if terms != nil {
		known = terms.Values
	}
	seen := make(map[string]bool, len(values.Entries))
	for i, v := range values.Entries {
		key := v.Key.Value
		at := slices.IndexFunc(known, func(c descriptor.Column) bool { return c.Name == key })
		want := ""
		switch {
		case seen[key]:
			n.r.check(fault.ModelDuplicate, v.Key.Span, "VALUES has the key '"+key+"' twice")
		case key == "" || strings.ContainsRune(key, 0):
			n.r.at(fault.StageCheck, fault.ModelOption, v.Key.Span, "a key of VALUES is empty or contains NUL",
				"write the name of a column")
		case at >= 0:
			want = known[at].Type
		case !open:
			n.unknownValue(v.Key, known)
		}
		seen[key] = true
		c := Computed{Operation: opValues, Index: i, Fields: []string{plan.Sink.Kind + "." + key}, Label: "VALUES '" + key + "'"}
		if check := httpCheck(plan, key, v.Expr); check != nil {
			c = Computed{
				Operation: opPublish, Index: construct.NoIndex, Fields: []string{key}, Label: strings.ToUpper(key),
				Check: check,
			}
		}
		field := n.computed(&c, v.Expr, want, plan)
		switch t := field.Type; {
		case n.r.failed:
		case (t.Leaf() == types.Decimal || t.IsComposite()) && !n.sinkTakesNested():
			field = n.valueAsText(&c, v.Expr, field, plan, "a plugin")
		case t.Has(types.Time, types.Interval), t.Has(types.Date) && !n.sinkTakesDates():
			field = n.valueAsText(&c, v.Expr, field, plan, n.sinkName())
		}
		field.Name = ident.Name(key)
		plan.Values, plan.Sink.Values = append(plan.Values, c), append(plan.Sink.Values, field)
	}
	at := cmp.Or(values.Span, def.Sink.Span)
	for _, c := range known {
		if _, optional := c.Base(); !optional && !seen[c.Name] {
			n.r.at(fault.StageCheck, fault.ModelOption, at, n.sinkName()+" needs the key '"+c.Name+"' in VALUES",
				"write VALUES {'"+c.Name+"' = expression}")
		}
	}
	if terms != nil && terms.AnyValues && len(values.Entries) == 0 {
		n.r.at(fault.StageCheck, fault.ModelOption, at, n.sinkName()+" needs at least one column",
			"write VALUES {'column' = expression}")
	}
}

// sinkTakesDates reports whether the connector treats a DATE like the DATETIME of its midnight, in any year.
func (n *node) sinkTakesDates() bool {
	return n.b.c.now.Client(n.e.def).Traits().Dates
}

// sinkTakesNested reports whether the connector takes decimals, lists, structs and maps as such.
func (n *node) sinkTakesNested() bool {
	return n.b.c.now.Client(n.e.def).Traits().NestedValues
}

// valueAsText compiles a value again as a STRING, for a receiver that lacks its type: the connector protocol
// promises plugins no other types than they were built with. A nested value becomes JSON for a sink
// without NestedValues, and is otherwise rejected.
func (n *node) valueAsText(c *Computed, e ast.Expr, field types.Field, plan *Emitter, receiver string) types.Field {
	if field.Type.IsNested() && !n.sinkTakesNested() {
		row := types.NewSchema("value", []types.Field{{Name: JSONField, Type: field.Type, Optional: true}})
		c.JSON, _ = jsoncodec.BindSchema(row) // nil if JSON cannot hold the type
	}
	if c.JSON != nil {
		field.Type = types.Of(types.String)
		return field
	}
	if field.Type.IsNested() {
		n.r.at(fault.StageCheck, fault.ConstructType, e.Where(),
			c.Label+" is "+field.Type.String()+", which "+receiver+" cannot receive", "send its elements as separate values")
		return field
	}
	return n.computed(c, ast.NewCast(e, types.Of(types.String)), "", plan)
}

func (n *node) unknownValue(key ast.Text, known []descriptor.Column) {
	names := make([]string, len(known))
	for i, c := range known {
		names[i] = c.Name
	}
	hint := cmp.Or(suggestion(key.Value, names), "its keys are "+cmp.Or(strings.Join(names, ", "), "none"))
	n.r.at(fault.StageCheck, fault.ModelOption, key.Span, "VALUES of "+n.sinkName()+" has no key '"+key.Value+"'", hint)
}

// httpCheck returns the validation of the method or path of an HTTP emitter, and nil for other values.
func httpCheck(plan *Emitter, key string, value ast.Expr) func(string) error {
	_, isLiteral := stringLiteral(value)
	switch body := plan.Codec != nil; {
	case plan.Sink.Traits.HTTPSink && key == "method":
		return func(method string) error { return httpcheck.Method(method, body) }
	case plan.Sink.Traits.HTTPSink && key == "path" && !isLiteral:
		return httpcheck.ComputedTarget
	case plan.Sink.Traits.HTTPSink && key == "path":
		return func(path string) error {
			_, err := httpcheck.Target(path)
			return err
		}
	}
	return nil
}

// sinkHeaders compiles INVOKE write_header.
func (n *node) sinkHeaders(def *ast.CreateEmitter, plan *Emitter, terms *descriptor.Sink) {
	calls := def.Invoke.Headers
	if plan.Sink.Headers = len(calls) > 0; plan.Sink.Headers && terms != nil && !terms.Headers {
		n.r.at(fault.StageCheck, fault.ModelOption, def.Invoke.Span,
			n.sinkName()+" has no headers, so it cannot use write_header",
			"remove the INVOKE clause")
		return
	}
	// literal holds the least size of each header whose name is a literal.
	literal := map[string]int{}
	for i, call := range calls {
		h := Header{
			Name:  Computed{Operation: opInvoke, Index: i, Label: "the name of write_header"},
			Value: Computed{Operation: opInvoke, Index: i, Label: "the value of write_header"},
		}
		if plan.Sink.Traits.HTTPSink {
			h.Name.Check, h.Value.Check, plan.CheckHeaders = httpcheck.HeaderName, httpcheck.HeaderValue, httpcheck.HeaderTotals
		}
		n.computed(&h.Name, call.Name, descriptor.ColumnString, plan)
		n.computed(&h.Value, call.Value, descriptor.ColumnString, plan)
		h.Name.Fields = sortedSet(h.Name.Fields, h.Value.Fields)
		h.Value.Fields = h.Name.Fields
		plan.Headers = append(plan.Headers, h)
		name, ok := stringLiteral(call.Name)
		if !ok { // it may replace any earlier value, so only the rows can tell the totals
			literal = nil
		} else if value, _ := stringLiteral(call.Value); literal != nil {
			literal[strings.ToLower(name)] = len(name) + len(value)
		}
	}
	if plan.CheckHeaders == nil {
		return
	}
	bytes := 0
	for _, size := range literal {
		bytes += size
	}
	if err := plan.CheckHeaders(len(literal), bytes); err != nil {
		n.r.at(fault.StageCheck, fault.ModelOption, def.Invoke.Span, err.Error(), "write fewer or shorter headers")
	}
}

// computed compiles e into c and returns its type. want is the type that the sink declares for it,
// as in a descriptor.Column, or empty. A literal is validated now instead of for each row.
func (n *node) computed(c *Computed, e ast.Expr, want string, plan *Emitter) types.Field {
	base, optional := descriptor.Column{Type: want}.Base()
	scalar, isScalar := types.ParseScalar(base)
	options := expr.Options{Warn: n.r.warn, Narrow: true, KeepDates: want == "" && n.sinkTakesDates()}
	if isScalar {
		options.Want = types.Of(scalar)
	}
	field := types.Field{Type: types.Of(cmp.Or(options.Want.Scalar, types.String)), Optional: true}
	if literal, ok := e.(*ast.Literal); !ok || literal.Kind != ast.LiteralNull {
		scope := construct.EmitterFilterScope(n.records())
		if plan.Codec != nil {
			scope = construct.NewTransformScope(n.records(), plan.Codec.Schema).Finished()
		}
		checked, faults := expr.Check(e, scope, options)
		if checked == nil && ast.HasPlaceholder(e) && n.hasHiddenSecrets() { // such as the unit of date_trunc
			field.Optional = false
			return field
		}
		n.r.all(faults)
		if checked == nil {
			return field
		}
		if checked.Sensitive {
			n.r.at(fault.StageCheck, fault.ConstructSensitive, e.Where(), c.Label+" is sensitive and would leave the system",
				"write leak_sensitive(...) where that is intended")
		}
		field.Type, field.Optional, c.Program = checked.Type, checked.Optional, expr.Compile(checked)
		c.Fields = sortedSet(c.Fields, c.Program.Reads())
	}
	switch text, isLiteral := stringLiteral(e); {
	case want == "":
	case field.Type.String() != base:
		hint := "give the value that type"
		if isScalar {
			hint = cmp.Or(expr.ConversionHint(field.Type, options.Want), hint)
		}
		n.r.at(fault.StageCheck, fault.ConstructType, e.Where(), c.Label+" must be "+base+", but is "+field.Type.String(), hint)
	case field.Optional && !optional:
		n.r.check(fault.ConstructNullable, e.Where(), c.Label+" is required and the value may be null")
	case isLiteral && c.Check != nil:
		if err := c.Check(text); err != nil && !ast.IsHidden(text) {
			n.r.at(fault.StageCheck, fault.ModelOption, e.Where(), err.Error(), "correct "+c.Label)
		}
		c.Check = nil
	}
	if field.Type.Scalar != types.String {
		c.Check = nil
	}
	return field
}

func stringLiteral(e ast.Expr) (text string, ok bool) {
	if literal, ok := e.(*ast.Literal); ok && literal.Kind == ast.LiteralString {
		return literal.Text, true
	}
	return "", false
}

func sortedSet(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// warnOfNewColumns reports an unchanged emitter that wrote all columns of its input, and no longer does.
func (n *node) warnOfNewColumns() {
	c := n.b.c
	def, isEmitter := n.e.def.(*ast.CreateEmitter)
	if c.early || n.e.written != nil || !isEmitter || len(def.Inputs.From) == 0 {
		return
	}
	input := c.now.Declared(c.ref(ident.KindRelay, def.Inputs.From[0].Relay.Name))
	change, touched := c.touched[input]
	schema := c.now.SchemaOf(ident.KindRelay, input.Name)
	if !touched && input.Kind == ident.KindRelay && schema != nil {
		input = c.now.Ref(schema)
		change, touched = c.touched[input]
	}
	if !touched || !defaults.WritesAllColumns(c.base, def) || defaults.WritesAllColumns(c.now, def) {
		return
	}
	warning := fault.At(fault.StageCheck, fault.SQLName, nameSpan(c.changes[change]),
		object(n.e.ref)+" keeps its VALUES, and so does not write the new columns of "+object(input),
		"drop the emitter, and create it again without VALUES")
	c.warnings = append(c.warnings, finding{change, input, warning})
}
