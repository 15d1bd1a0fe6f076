// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/expr/calendar"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// literalOptions are the LITERAL arguments of a function, named as in its signature.
type literalOptions struct {
	part           calendar.Part
	unit           calendar.Unit
	width          int64 // nanoseconds
	zone           calendar.Zone
	format         *calendar.Format
	disambiguation calendar.Disambiguation
	path           []jsonpath.Step
}

// literalOptions parses the LITERAL arguments of a call and returns the other arguments.
func (c *checker) literalOptions(f *Function, e *ast.Call, args []operand) (o literalOptions, values []operand, ok bool) {
	o.zone = calendar.UTC
	before := len(c.faults)
	for i, a := range args {
		p := f.At(i)
		literal, isLiteral := e.Args[i].(*ast.Literal)
		if !p.Literal {
			values = append(values, a)
		} else if !isLiteral {
			c.report(a.span, fault.ExprConstant, f.Name+": `"+p.Name+"` must be a literal, not an expression", "it is "+f.Text)
		} else if problem, hint := o.set(p.Name, literal, f.Result.Scalar == types.Datetime); problem != "" {
			c.report(a.span, fault.ExprConstant, f.Name+": "+problem, hint)
		} else if p.Name == "format" && !strings.Contains(literal.Text, "%") {
			c.warn(a.span, f.Name+": the format has no % directive, so every time gives the same string", formatHint)
		}
	}
	return o, values, len(c.faults) == before
}

const formatHint = "formats use strftime directives, for example '%Y-%m-%d %H:%M:%S' or '%d/%b/%Y:%T %z'"

// set parses one argument. If parsing is set, a format is used to read strings.
func (o *literalOptions) set(parameter string, l *ast.Literal, parsing bool) (problem, hint string) {
	var err error
	switch parameter {
	case "part":
		return chooseName(&o.part, "unknown part", l.Text, calendar.PartNames)
	case "unit":
		return chooseName(&o.unit, "unknown unit", l.Text, calendar.UnitNames)
	case "fixed_unit":
		return chooseName(&o.unit, "not a unit of fixed length", l.Text, calendar.UnitNames[:calendar.Month])
	case "disambiguation":
		return chooseName(&o.disambiguation, "unknown disambiguation", l.Text, calendar.DisambiguationNames)
	case "width":
		if l.Int == 0 || l.Int > uint64(math.MaxInt64/o.unit.Nanos()) {
			return "the width is out of range", "an interval must be at least one unit and at most 292 years long"
		}
		o.width = int64(l.Int) * o.unit.Nanos()
	case "format":
		if o.format, err = calendar.Compile(l.Text); err == nil && parsing {
			err = o.format.CheckReadable()
		}
		if err != nil {
			return err.Error(), formatHint
		}
	case "path":
		path, ok := singlePath(l.Text)
		if !ok {
			return notAPath, pathHint
		}
		o.path = path.Steps
	case "zone":
		if parsing && o.format != nil && o.format.HasOffset() {
			return "the format already gives the offset from UTC", "remove the zone argument"
		}
		if o.zone, err = calendar.LoadZone(l.Text); err != nil {
			return err.Error(), ZoneHint(l.Text)
		}
	}
	return "", ""
}

// ZoneHint returns the remedy for an unknown time zone.
func ZoneHint(name string) string {
	// A near abbreviation such as EST for PST would be a different zone.
	if strings.Contains(name, "/") && len(name) < 64 {
		if near := Suggest(name, calendar.ZoneNames()); near != "" {
			return "did you mean '" + near + "'?"
		}
	}
	return "use 'UTC', an IANA name such as 'America/New_York', or an offset such as '+05:30'"
}

// chooseName sets *to to the index of name, ignoring case.
func chooseName[T ~int](to *T, unknown, name string, names []string) (problem, hint string) {
	i := slices.Index(names, strings.ToLower(name))
	if i < 0 {
		return unknown, "use one of " + strings.Join(names, ", ")
	}
	*to = T(i)
	return "", ""
}
