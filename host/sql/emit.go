// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// placeholderField is the only field of rows of which no column is needed, since a schema cannot be empty.
const placeholderField = "_row"

// privateName returns the name for the next generated object.
func (c *compiler) privateName() ident.Name {
	c.objects++
	return ident.Name(fmt.Sprintf("%s__%d_%d", c.name, c.env.Generation, c.objects))
}

// emit parses a generated statement and adds it to the plan. Its spans are those of the current SQL.
func (c *compiler) emit(format string, args ...any) ast.Definition {
	text := fmt.Sprintf(format, args...)
	c.planBytes += len(text)
	if c.planBytes > MaxPlanBytes {
		c.fail(fault.SQLLimit, fmt.Sprintf("the plan of the query exceeds %d MiB", MaxPlanBytes>>20), splitHint)
	}
	statement, errs := parse.Statement(text)
	if len(errs) > 0 {
		c.fail(fault.SQLLimit, "the query cannot be compiled: "+errs[0].Message, splitHint)
	}
	setSpans(reflect.ValueOf(statement), c.span)
	def := statement.(ast.Definition)
	c.plan.Definitions = append(c.plan.Definitions, def)
	return def
}

// setSpans replaces the spans in a syntax tree. Zero spans, which mark defaults, remain.
func setSpans(v reflect.Value, span fault.Span) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer || kind == reflect.Interface:
		setSpans(v.Elem(), span)
	case kind == reflect.Slice:
		for i := range v.Len() {
			setSpans(v.Index(i), span)
		}
	case kind != reflect.Struct || !v.CanSet() || v.Type() == reflect.TypeFor[types.Type]():
	case v.Type() != reflect.TypeFor[fault.Span]():
		for i := range v.NumField() {
			setSpans(v.Field(i), span)
		}
	case !v.IsZero():
		v.Set(reflect.ValueOf(span))
	}
}

// explain records the SQL of an operator's output field, unless it is empty.
func (c *compiler) explain(operator, field ident.Name, text string) {
	if text == "" {
		return
	}
	if c.plan.Expressions[operator] == nil {
		c.plan.Expressions[operator] = map[ident.Name]string{}
	}
	c.plan.Expressions[operator][field] = text
}

func (c *compiler) schema(name ident.Name, fields []field, weighted bool) {
	var list []string
	for _, f := range fields {
		text := fmt.Sprintf("`%s` %s", f.name, f.value.typ)
		if f.value.optional {
			text += " OPTIONAL"
		}
		if f.value.sensitive {
			text += " SENSITIVE"
		}
		if f.externalName != "" {
			text += " NAMED " + quote(f.externalName)
		}
		list = append(list, text)
	}
	if len(list) == 0 {
		list = append(list, placeholderField+" BOOL")
	}
	if weighted {
		list = append(list, string(ast.WeightField)+" I64")
	}
	c.emit("CREATE SCHEMA `%s` (%s)", name, strings.Join(list, ", "))
}

// relay generates a relay, which is unbranched if branch is empty.
func (c *compiler) relay(name, schema, branch ident.Name) *ast.CreateRelay {
	clause := "UNBRANCHED"
	if branch != "" {
		clause = "BRANCHED BY `" + string(branch) + "`"
	}
	return c.emit("CREATE RELAY `%s` SCHEMA `%s` %s", name, schema, clause).(*ast.CreateRelay)
}

// branch generates a branch with the view's parallelism.
func (c *compiler) branch(key []field) ident.Name {
	name := c.privateName()
	c.schema(name, key, false)
	c.emit("CREATE BRANCH `%s` SCHEMA `%[1]s` TTL NONE", name).(*ast.CreateBranch).Parallelism = c.parallelism
	return name
}

func inputField(name ident.Name) string { return "input.`" + string(name) + "`" }

func assignment(name ident.Name, value string) string { return "`" + string(name) + "` = " + value }

// setClause returns the SET clause for a generated schema. weight is empty if it has none.
func setClause(assignments []string, weight string) string {
	if len(assignments) == 0 {
		assignments = []string{placeholderField + " = TRUE"}
	}
	if weight != "" {
		assignments = append(assignments, assignment(ast.WeightField, weight))
	}
	return "SET " + strings.Join(assignments, ", ")
}

// listClause returns keywords and a list with a leading space, or "" if the list is empty.
func listClause(keywords string, list []string) string {
	if len(list) == 0 {
		return ""
	}
	return " " + keywords + " " + strings.Join(list, ", ")
}

func fromClause(s *stream) string { return "FROM `" + string(s.relay) + "`" }

func latenessClause(ns int64) string { return " ALLOWED LATENESS " + durationText(ns) }

// durationText returns an NSPL duration.
func durationText(ns int64) string {
	if ns%1e9 == 0 {
		return fmt.Sprintf("%ds", ns/1e9)
	}
	return fmt.Sprintf("%dns", ns)
}

// callText returns a call over the fields of r, to which it adds the operands.
func (c *compiler) callText(r *record, a *call) string {
	var args []string
	for _, v := range a.operands {
		args = append(args, c.fieldFor(r, v))
	}
	for _, v := range a.parameters {
		args = append(args, v.render(nil))
	}
	text := a.function + "(" + strings.Join(args, ", ") + ")"
	if a.distinct {
		return "distinct(" + text + ")"
	}
	return text
}

// computeClause returns the COMPUTE clause of an operator, and adds the fields of its calls to results.
func (c *compiler) computeClause(r *record, calls []*call, results map[*column]string) string {
	var list []string
	for i, a := range calls {
		list = append(list, c.callText(r, a))
		results[a.result] = "input._" + strconv.Itoa(i+1)
	}
	return listClause("COMPUTE", list)
}
