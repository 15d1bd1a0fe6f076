// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// HeaderScope is a Scope in which the transport headers of a row may be available.
type HeaderScope interface {
	// Headers returns the BYTES column of packed headers. If there is none, it returns the reason.
	Headers() (ref Ref, reason string)
}

// LowerCaseHeaderScope is a HeaderScope that knows how its source spells the names of headers.
type LowerCaseHeaderScope interface {
	// LowerCaseHeaders reports whether the source converts all names to lower case.
	LowerCaseHeaders() bool
}

// warnOfHeaderName reports a constant name that no header of the source can have.
func (c *checker) warnOfHeaderName(name operand) {
	text, _ := constantText(name.node)
	lower := strings.ToLower(string(text))
	if s, ok := c.scope.(LowerCaseHeaderScope); ok && s.LowerCaseHeaders() && lower != string(text) {
		c.warn(name.span, "the names of HTTP headers are in lower case, so this one is never found", "write '"+lower+"'")
	}
}

// headers returns the hidden argument of read_header and read_headers.
func (c *checker) headers(e *ast.Call) operand {
	ref, reason := Ref{}, "only an ingestor has headers"
	if s, ok := c.scope.(HeaderScope); ok && !c.opts.Constant {
		ref, reason = s.Headers()
	}
	if reason != "" {
		return c.report(e.Where(), fault.ExprPlace, string(e.Name.Name)+" cannot be called here: "+reason,
			"read headers in the filter, routes or error records of a KAFKA, ENDPOINT or HTTP ingestor")
	}
	c.read(ref)
	v := operand{node: &reference{ref: ref}, typ: ref.Type}
	c.growth.Result += c.weigh(v)
	return c.lambda.capture(v)
}

// read notes that the expression reads a column.
func (c *checker) read(ref Ref) {
	if !slices.ContainsFunc(c.reads, func(o Ref) bool { return o.Record == ref.Record && o.Column == ref.Column }) {
		c.reads = append(c.reads, ref)
	}
}

// allHeaders is the kernel of read_headers. A null name and null headers both yield an empty list, so
// they are replaced by values that match nothing: empty headers, and a name that is not UTF-8.
func allHeaders(s site) node {
	for i, absent := range []string{builtin.NoHeaderName, ""} {
		s.args[i] = &coalesce{typ: stringType, args: []node{s.args[i], &constant{textConstant(absent)}}}
	}
	return list2(builtin.Headers)(s)
}
