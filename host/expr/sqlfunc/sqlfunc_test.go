// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"bytes"
	"math"
	"math/big"
	"os"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// Package test/sql/functions compares most of these functions with DuckDB.

func TestPowersAreCorrectlyRounded(t *testing.T) {
	for _, base := range []float64{1.1, 0.97, -1.005, 3.7e-3, 123.456} {
		exact := big.NewRat(1, 1)
		for n := range 100 {
			if want, _ := exact.Float64(); Pow(base, float64(n)) != want {
				t.Errorf("Pow(%v, %d) = %v, want %v", base, n, Pow(base, float64(n)), want)
			}
			exact.Mul(exact, new(big.Rat).SetFloat64(base))
		}
	}
	for n := -300; n <= 300; n++ {
		if Log10(math.Pow10(n)) != float64(n) || Log2(math.Ldexp(1, n)) != float64(n) {
			t.Errorf("the logarithm of a power %d is not whole", n)
		}
	}
}

// Each line of to_char.txt has a format, and what PostgreSQL returns for each of the numbers.
func TestToChar(t *testing.T) {
	data, err := os.ReadFile("testdata/to_char.txt")
	if len(data) == 0 {
		t.Fatal("no cases:", err)
	}
	for line := range strings.Lines(string(data)) {
		cells := strings.Split(line, "|")
		for i, number := range strings.Fields("0 0.5 -0.004 7 -12.345 1234.5 -99999") {
			var r builtin.Row
			ToChar(&r, []byte(number), []byte(cells[0]))
			if string(r.Text) != cells[i+1] {
				t.Errorf("to_char(%s, '%s') = %q, want %q", number, cells[0], r.Text, cells[i+1])
			}
		}
	}
}

func FuzzFormats(f *testing.F) {
	for _, seed := range []string{"%2$#08x %*.*f %hhd %,a %.3s%", "{0:é^+t.#9.{1}f} {3:.1}{{", "FMS9,990.09MI", `(a)|\b`, "0x1_F"} {
		f.Add(seed, int64(-3), 2.5)
	}
	f.Fuzz(func(t *testing.T, text string, n int64, x float64) {
		s := bytes.ToValidUTF8([]byte(text), nil)
		args := []any{x, n, uint64(n), s, true}
		for name, write := range map[string]func(*builtin.Row){
			"printf":         func(r *builtin.Row) { Printf(r, s, args) },
			"format":         func(r *builtin.Row) { Format(r, s, args) },
			"to_char":        func(r *builtin.Row) { ToChar(r, AppendFloat(nil, x, 64), s) },
			"decode":         func(r *builtin.Row) { Decode(r, []byte(text), []byte("replace")) },
			"url_decode":     func(r *builtin.Row) { URLDecode(r, s) },
			"uuid":           func(r *builtin.Row) { ParseUUID(r, s) },
			"integer":        func(r *builtin.Row) { r.Write(IntegerDigits(s, false)) },
			"regexp_replace": func(r *builtin.Row) { RegexpReplace(true)(r, []byte("aé b"), s, s) },
		} {
			r := builtin.Row{Room: 1 << 16}
			write(&r)
			if r.Defect == nil && !utf8.Valid(r.Text) {
				t.Errorf("%s wrote %q", name, r.Text)
			}
		}
	})
}
