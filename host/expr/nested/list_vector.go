// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Each product in this file is converted explicitly. That prevents fused multiply-add, which would make
// results depend on the processor.
var vectorFunctions = []Function{
	vectorFunction("sql_list_distance", "T", distance[float32], distance[float64]),
	vectorFunction("sql_list_inner_product", "T", innerProduct[float32], innerProduct[float64]),
	vectorFunction("sql_list_cosine_similarity", "T?", cosineSimilarity[float32], cosineSimilarity[float64]),
	vectorFunction("sql_array_cross_product", "[T]", crossProduct[float32], crossProduct[float64]),
}

var (
	differentLengths = &builtin.Defect{Text: "the lists differ in length"}
	nullElement      = &builtin.Defect{Text: "a list has a null element"}
	notThreeElements = &builtin.Defect{Text: "the lists must have three elements"}
)

type float interface{ float32 | float64 }

// vectorFunction declares a function of two lists of floats, which have equal lengths and no nulls.
func vectorFunction(name, result string, f32 func(c *Call, x, y []float32), f64 func(c *Call, x, y []float64)) Function {
	f := Function{Name: name, Parameters: "[T] [T]", Result: result}
	f.Type = func(args []types.Type) types.Type {
		switch element := args[0].Item(); {
		case !element.Scalar.Float():
			return types.Type{}
		case result == "[T]":
			return types.ListOf(element)
		default:
			return element
		}
	}
	f.Run = func(c *Call) {
		switch x, y := c.Args[0], c.Args[1]; {
		case x.Len() != y.Len():
			c.Defect = differentLengths
		case x.column.typ.Elem.Scalar == types.F32:
			f32(c, floatsOf[float32](c, x), floatsOf[float32](c, y))
		default:
			f64(c, floatsOf[float64](c, x), floatsOf[float64](c, y))
		}
	}
	return f
}

// floatsOf returns the elements of a list. It fails the row if one is null.
func floatsOf[F float](c *Call, list Value) []F {
	c.Spend(list.Size())
	elements := list.column.children[0]
	from, to := list.span()
	for i := from; i < to && elements.valid != nil; i++ {
		if elements.At(i).IsNull() {
			c.Defect = nullElement
		}
	}
	return arrow.GetData[F](elements.values)[elements.offset+from : elements.offset+to]
}

func appendFloat[F float](out *Builder, x F) {
	arrow.GetData[F](out.extend(&out.values, out.width))[0] = x
	out.End()
}

func dot[F float](x, y []F) (sum F) {
	for i := range x {
		sum += F(x[i] * y[i])
	}
	return sum
}

func innerProduct[F float](c *Call, x, y []F) { appendFloat(c.Out, dot(x, y)) }

func distance[F float](c *Call, x, y []F) {
	var sum F
	for i := range x {
		sum += F((x[i] - y[i]) * (x[i] - y[i]))
	}
	appendFloat(c.Out, F(math.Sqrt(float64(sum))))
}

func cosineSimilarity[F float](c *Call, x, y []F) {
	if len(x) == 0 {
		return
	}
	squares := float64(dot(x, x) * dot(y, y))
	if !(squares > 0 && squares <= math.MaxFloat64) { // they have overflowed or underflowed
		c.allocate(c.Args[0].Size() + c.Args[1].Size())
		x, y = rescaled(x), rescaled(y)
		squares = float64(dot(x, x) * dot(y, y))
	}
	appendFloat(c.Out, max(-1, min(dot(x, y)/F(math.Sqrt(squares)), 1)))
}

// rescaled divides a vector by the greatest magnitude among its elements.
func rescaled[F float](x []F) []F {
	scale := max(slices.Max(x), -slices.Min(x))
	x = slices.Clone(x)
	for i := range x {
		x[i] /= scale
	}
	return x
}

func crossProduct[F float](c *Call, x, y []F) {
	if len(x) != 3 {
		c.Defect = notThreeElements
		return
	}
	for i := range 3 {
		j, k := (i+1)%3, (i+2)%3
		appendFloat(c.Out.Elements(), F(x[j]*y[k])-F(x[k]*y[j]))
	}
	c.Out.End()
}
