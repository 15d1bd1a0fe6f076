// SPDX-License-Identifier: Apache-2.0

package expr_test

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/test/kit/columns"
)

func exactValue(v any, t types.Type) *big.Rat {
	return new(big.Rat).SetFrac(v.(decimal128.Num).BigInt(), decimal128.GetScaleMultiplier(int(t.Scale)).BigInt())
}

// decimalTexts evaluates src, and returns its rows as text and its type.
func decimalTexts(t *testing.T, w *world, src string) (texts []string, typ types.Type) {
	values, typ := w.values(t, src)
	for _, v := range values {
		if _, ok := v.(decimal128.Num); ok {
			v = exactValue(v, typ).FloatString(int(typ.Scale))
		}
		texts = append(texts, fmt.Sprint(v))
	}
	return texts, typ
}

func prices() *world {
	n := decimal128.FromI64
	return newWorld().with("p", types.DecimalOf(4, 2), n(1250), n(-9995), nil).
		with("q", types.Of(types.I32), int64(3), int64(0), int64(-1))
}

func TestDecimalExpressions(t *testing.T) {
	for src, want := range map[string]string{
		"p * q":                         "DECIMAL(38, 2): 37.50 0.00 <nil>",
		"p * 0.908":                     "DECIMAL(38, 5): 11.35000 -90.75460 <nil>",
		"-0.001 - p":                    "DECIMAL(38, 3): -12.501 99.949 <nil>",
		"p / q":                         "F64: 4.166666666666667 division_by_zero <nil>",
		"p % q":                         "DECIMAL(38, 2): 0.50 division_by_zero <nil>",
		"abs(-p)":                       "DECIMAL(4, 2): 12.50 99.95 <nil>",
		"sign(p)":                       "DECIMAL(1, 0): 1 -1 <nil>",
		"round(p)":                      "DECIMAL(4, 0): 13 -100 <nil>",
		"floor(p)":                      "DECIMAL(4, 0): 12 -100 <nil>",
		"ceil(p)":                       "DECIMAL(4, 0): 13 -99 <nil>",
		"trunc(p)":                      "DECIMAL(4, 0): 12 -99 <nil>",
		"round(p, 1)":                   "DECIMAL(4, 1): 12.5 -100.0 <nil>",
		"round(p, 9)":                   "DECIMAL(4, 2): 12.50 -99.95 <nil>",
		"round(p, -1)":                  "DECIMAL(4, 0): 10 -100 <nil>",
		"round(p, -99)":                 "DECIMAL(4, 0): 0 0 <nil>",
		"round(p, q)":                   "DECIMAL(5, 2): 12.50 -100.00 <nil>",
		"sqrt(p * 2)":                   "F64: 5 invalid_argument <nil>",
		"coalesce(p, 0)":                "DECIMAL(4, 2): 12.50 -99.95 0.00",
		"coalesce(p, q)":                "DECIMAL(12, 2): 12.50 -99.95 -1.00",
		"greatest(p, 0.125)":            "DECIMAL(5, 3): 12.500 0.125 0.125",
		"least(p, 0)":                   "DECIMAL(4, 2): 0.00 -99.95 0.00",
		"clamp(p, -1, 100)":             "DECIMAL(5, 2): 12.50 -1.00 <nil>",
		"nullif(p, 12.5)":               "DECIMAL(4, 2): <nil> -99.95 <nil>",
		"IF q > 0 THEN NULL ELSE p END": "DECIMAL(4, 2): <nil> -99.95 <nil>",
		"CASE p WHEN 12.5 THEN 1 END":   "I64: 1 <nil> <nil>",
		"p IN (12.501, -99.95, 1000)":   "BOOL: false true <nil>",
		"p BETWEEN q AND 12.501":        "BOOL: true false <nil>",
		"p IS DISTINCT FROM 12.5":       "BOOL: false true true",
		"p AS STRING":                   "STRING: 12.50 -99.95 <nil>",
		"p AS U8":                       "U8: 13 cast_failed <nil>",
		"TRY_CAST(p AS U64)":            "U64: 13 <nil> <nil>",
		"p AS DECIMAL(3, 1)":            "DECIMAL(3, 1): 12.5 cast_failed <nil>",
		"p AS F32 AS NUMERIC(9, 7)":     "DECIMAL(9, 7): 12.5000000 -99.9500000 <nil>",
		"(q > 0) AS DECIMAL(1)":         "DECIMAL(1, 0): 1 0 0",
		"CAST(1.005 AS DECIMAL(3, 2))":  "DECIMAL(3, 2): 1.01 1.01 1.01",
		"sum([p, p, 1])":                "DECIMAL(38, 2): 26.00 -198.90 <nil>",
		"mean([p, -p])":                 "F64: 0 0 <nil>",
		"max(vec(p, 1))":                "DECIMAL(4, 2): 12.50 1.00 <nil>",
		"contains([p], 12.5)":           "BOOL: true false <nil>",

		"JSON_VALUE(p AS STRING, '$' AS DECIMAL(3, 1))":         "DECIMAL(3, 1): 12.5 cast_failed <nil>",
		"last(JSON_VALUE('[0.25]', '$' AS VEC<DECIMAL(1, 1)>))": "DECIMAL(1, 1): 0.3 0.3 0.3",
	} {
		texts, typ := decimalTexts(t, prices(), src)
		if got := typ.String() + ": " + strings.Join(texts, " "); got != want {
			t.Errorf("%s is %s, want %s", src, got, want)
		}
	}
}

func TestDecimalRejections(t *testing.T) {
	for src, want := range map[string]string{
		"p + q AS F64":             "not DECIMAL(4, 2) and F64",
		"p = 'a'":                  "not DECIMAL(4, 2) and STRING",
		"p AS DATETIME":            "does not convert",
		"round(p, 1.5)":            "needs an integer",
		"p * p AS DECIMAL(38, 37)": "more than 38 digits after the point",
		"p AS DECIMAL(39)":         "from 1 to 38",
		"p AS DECIMAL(2, 3)":       "cannot exceed its precision",
	} {
		e, faults := parse.Expr(src)
		if len(faults) == 0 {
			_, faults = expr.Check(e, prices(), expr.Options{})
		}
		if len(faults) != 1 || !strings.Contains(faults[0].Message, want) {
			t.Errorf("%s: %v, want %q", src, faults, want)
		}
	}
}

func TestDecimalOperatorsAgainstBig(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	randomType := func() types.Type {
		precision := min(1+r.IntN(50), 38)
		return types.DecimalOf(precision, r.IntN(min(precision, 19)+1))
	}
	// text returns the first value, or failure if any has too many digits.
	text := func(typ types.Type, failure string, values ...*big.Rat) (first string) {
		for i, v := range values {
			v, _ = new(big.Rat).SetString(v.FloatString(int(typ.Scale))) // without the sign of a zero
			digits := v.FloatString(int(typ.Scale))
			if len(strings.TrimLeft(strings.Replace(digits, ".", "", 1), "-0")) > int(typ.Precision) {
				return failure
			}
			if i == 0 {
				first = digits
			}
		}
		return first
	}
	for range 60 {
		typeA, typeB := randomType(), randomType()
		as, bs := columns.RandomValues(r, typeA, 70, true), columns.RandomValues(r, typeB, 70, false)
		w := newWorld().with("a", typeA, as...).with("b", typeB, bs...)
		sum := types.DecimalOf(38, int(max(typeA.Scale, typeB.Scale)))
		product := types.DecimalOf(38, int(typeA.Scale+typeB.Scale))
		for src, model := range map[string]func(a, b *big.Rat) any{
			"a + b":  func(a, b *big.Rat) any { return text(sum, "overflow", new(big.Rat).Add(a, b), a, b) },
			"a - b":  func(a, b *big.Rat) any { return text(sum, "overflow", new(big.Rat).Sub(a, b), a, b) },
			"a * b":  func(a, b *big.Rat) any { return text(product, "overflow", new(big.Rat).Mul(a, b)) },
			"a < b":  func(a, b *big.Rat) any { return a.Cmp(b) < 0 },
			"a >= b": func(a, b *big.Rat) any { return a.Cmp(b) >= 0 },
			"a = b":  func(a, b *big.Rat) any { return a.Cmp(b) == 0 },

			"a AS " + typeB.String():           func(a, _ *big.Rat) any { return text(typeB, "cast_failed", a) },
			"a AS STRING AS " + typeB.String(): func(a, _ *big.Rat) any { return text(typeB, "cast_failed", a) },
		} {
			got, _ := decimalTexts(t, w, src)
			for i := range got {
				if as[i] == nil {
					continue
				}
				a, b := exactValue(as[i], typeA), exactValue(bs[i], typeB)
				if want := fmt.Sprint(model(a, b)); got[i] != want {
					t.Fatalf("%s for %v as %s and %v as %s is %s, want %s", src, a, typeA, b, typeB, got[i], want)
				}
			}
		}
	}
}
