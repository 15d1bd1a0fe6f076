// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// A Function is an NSPL function that compiled SQL calls. Stored plans contain its name, so its
// meaning must not change.
type Function struct {
	Name string
	// Parameters and Result are patterns of types. The parameters are separated by spaces.
	//
	//	I64    that scalar type
	//	T      any type, but the same one throughout the call
	//	_      any type
	//	[p]    a list of p; as a result, a LIST
	//	<p>    a result that is a LIST of p if an argument is a LIST, and otherwise a VEC
	//	{p}    a map with values p
	//	p?     a parameter whose null does not make the result null, or a result that can be null anyway
	//	p...   one or more arguments
	Parameters, Result string
	// Run appends one value to Call.Out, or sets the defect. If it does neither, the result is null.
	Run func(*Call)
	// Type computes the result _. It returns the zero type to reject the arguments.
	Type func(args []types.Type) types.Type
	// Expands means that the result can be many times larger than the arguments.
	Expands bool
}

// Functions returns all functions.
func Functions() []Function {
	return slices.Concat(listFunctions, searchFunctions, vectorFunctions, mapFunctions, textFunctions,
		jsonQueryFunctions(), jsonConversions, jsonEdits, jsonTableFunctions)
}

// A Binding describes a call whose arguments have the right types.
type Binding struct {
	Result types.Type
	// Optional means that the result can be null although no argument is.
	Optional bool
	// Strict has an entry for each argument, which is set if its null makes the result null.
	Strict []bool
}

// Bind checks the types of the arguments.
func (f *Function) Bind(args []types.Type) (b Binding, ok bool) {
	declared, variadic := strings.CutSuffix(f.Parameters, "...")
	parameters := strings.Fields(declared)
	if len(args) < len(parameters) || len(args) > len(parameters) && !variadic {
		return b, false
	}
	var variable types.Type
	for i, arg := range args {
		pattern, takesNull := strings.CutSuffix(parameters[min(i, len(parameters)-1)], "?")
		if !matches(pattern, arg, &variable) {
			return b, false
		}
		b.Strict = append(b.Strict, !takesNull)
	}
	result, optional := strings.CutSuffix(f.Result, "?")
	b.Optional = optional
	if f.Type != nil {
		b.Result = f.Type(args)
	} else {
		b.Result = instantiate(result, variable, args)
	}
	return b, b.Result.Scalar != types.Invalid
}

// matches reports whether t fits a pattern. The first T sets variable.
func matches(pattern string, t types.Type, variable *types.Type) bool {
	switch {
	case pattern[0] == '[' && t.IsList(), pattern[0] == '{' && t.Scalar == types.Map:
		return matches(pattern[1:len(pattern)-1], t.Item(), variable)
	case pattern != "T":
		return pattern == "_" || pattern == t.Scalar.String()
	case variable.Scalar == types.Invalid:
		*variable = t
	}
	return variable.Equal(t)
}

// instantiate returns the type that the pattern of a result stands for.
func instantiate(pattern string, variable types.Type, args []types.Type) types.Type {
	if pattern == "T" {
		return variable
	}
	if scalar, ok := types.ParseScalar(pattern); ok {
		return types.Of(scalar)
	}
	element := instantiate(pattern[1:len(pattern)-1], variable, args)
	switch {
	case pattern[0] == '{':
		return types.MapOf(element)
	case pattern[0] == '[' || slices.ContainsFunc(args, func(t types.Type) bool { return t.Scalar == types.List }):
		return types.ListOf(element)
	}
	return types.VecOf(element)
}

// A Call is the state of a function while it computes the rows of one batch.
type Call struct {
	*builtin.Row
	// Args are the arguments in the current row, and Types their types.
	Args  []Value
	Types []types.Type
	Out   *Builder

	// working is the temporary memory of the current row in bytes, and charged its maximum over all rows.
	working, charged int
	key              []byte
	// path is the parsed form of pathText.
	path     Path
	pathText string
	// aggregation is created for the first row of a list aggregate.
	aggregation *aggregation
}

// Compute runs a function for the current Args, and appends exactly one value to Out. That is null
// if it returns a defect.
func (c *Call) Compute(run func(*Call)) *builtin.Defect {
	rows, written := c.Out.Len(), c.Out.Written()
	c.Text = c.Text[:0]
	c.Defect = nil
	c.working = 0
	run(c)
	c.Text = c.Text[:0]
	if c.Fits(c.Out.Written() - written) {
		c.Room -= c.Out.Written() - written
	}
	if c.Defect != nil || c.Out.Len() == rows {
		c.Out.Truncate(rows)
		c.Out.AppendNull()
	}
	return c.Defect
}

// entryBytes estimates the memory of an entry in a temporary map or slice, without its text.
const entryBytes = 64

// allocate accounts for memory that is garbage after the current row.
func (c *Call) allocate(bytes int) {
	c.Spend(bytes)
	c.working += bytes
	if c.working > c.charged {
		c.Meter.Charge(c.working - c.charged)
		c.charged = c.working
	}
}

// fitsRepeated is Fits for count values of the given size.
func (c *Call) fitsRepeated(count uint64, size int) bool {
	return c.Fits(int(min(count, types.MaxPayload+1)) * size)
}

// write adds to the pending text.
func (c *Call) write(text ...byte) { c.Write(text) }

func (c *Call) writeString(text string) { c.write([]byte(text)...) }

// flush moves the pending text to a builder of strings.
func (c *Call) flush(out *Builder) {
	out.appendBytes(c.Text)
	c.Text = c.Text[:0]
}
