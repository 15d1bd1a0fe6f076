// SPDX-License-Identifier: Apache-2.0

package decimal

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"
)

func toBig(v Value) *big.Int {
	n := big.NewInt(v.Hi)
	return n.Add(n.Lsh(n, 64), new(big.Int).SetUint64(v.Lo))
}

func bigPower(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// rounded returns x * 10^scale, rounded half away from zero.
func rounded(x *big.Rat, scale int) *big.Int {
	n, _ := new(big.Int).SetString(strings.Replace(x.FloatString(scale), ".", "", 1), 10)
	return n
}

// randomValue favors the neighbors of powers of two and ten, and ties.
func randomValue(r *rand.Rand) Value {
	n := new(big.Int)
	switch r.IntN(4) {
	case 0:
		n.Lsh(big.NewInt(1), r.UintN(127))
	case 1:
		n.Mul(bigPower(r.IntN(38)), big.NewInt(5*r.Int64N(3)))
	default:
		n.Rsh(toBig(Value{r.Uint64(), r.Int64()}), r.UintN(127))
	}
	n.Mod(n.Add(n, big.NewInt(r.Int64N(3)-1)), bigPower(MaxPrecision))
	return Value{n.Uint64(), new(big.Int).Rsh(n, 64).Int64()}.withSignOf(r.Int64N(2) - 1)
}

func TestAgainstBig(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		v, w := randomValue(r), randomValue(r)
		a, b := toBig(v), toBig(w)
		from, precision := r.IntN(39), 1+r.IntN(38)
		scale := r.IntN(precision + 1)
		exact := new(big.Rat).SetFrac(a, bigPower(from))
		require := func(name string, ok bool) {
			if !ok {
				t.Fatalf("%s is wrong for %v, %v, from %d to (%d, %d)", name, a, b, from, precision, scale)
			}
		}
		expect := func(name string, want *big.Int, digits int) func(Value, bool) {
			return func(got Value, ok bool) {
				require(name, ok == (want.CmpAbs(bigPower(digits)) < 0) && (!ok || toBig(got).Cmp(want) == 0))
			}
		}
		expect("Add", new(big.Int).Add(a, b), 38)(v.Add(w), v.Add(w).Fits(38))
		expect("Sub", new(big.Int).Sub(a, b), 38)(v.Sub(w), v.Sub(w).Fits(38))
		expect("Mul", new(big.Int).Mul(a, b), 38)(v.Mul(w))
		if w.Sign() != 0 {
			quotient, remainder := v.QuoRem(w)
			expect("Quo", new(big.Int).Quo(a, b), 38)(quotient, true)
			expect("Rem", new(big.Int).Rem(a, b), 38)(remainder, true)
		}
		expect("Rescale", rounded(exact, scale), precision)(v.Rescale(from, precision, scale))
		expect("TowardZero", new(big.Int).Quo(a, bigPower(from)), 38)(v.DropDigits(from, TowardZero), true)
		expect("Floor", new(big.Int).Div(a, bigPower(from)), 38)(v.DropDigits(from, Floor), true)
		require("Ceiling", v.DropDigits(from, Ceiling) == v.Neg().DropDigits(from, Floor).Neg())
		require("Cmp", v.Cmp(w) == a.Cmp(b) && v.Less(w) == (a.Cmp(b) < 0))
		require("AppendKey", bytes.Compare(v.AppendKey(nil), w.AppendKey(nil)) == a.Cmp(b))
		require("Load", Load(v.AppendLittleEndian(nil)) == v && View(v.AppendLittleEndian(nil))[0] == v)
		expect("FromBigEndian", a, 38)(FromBigEndian(v.AppendBigEndian(nil, v.ByteLen()+r.IntN(3))))
		require("Append", string(v.Append([]byte("x"), from)) == "x"+exact.FloatString(from))
		nearest, _ := exact.Float64()
		require("Float64", v.Float64(from) == nearest)

		for _, text := range []string{exact.FloatString(from), fmt.Sprintf("%v.%ve%d", a, toBig(w.Abs()), r.IntN(100)-60)} {
			want, _ := new(big.Rat).SetString(text)
			got, err := Parse([]byte(text), precision, scale)
			expect("Parse of "+text, rounded(want, scale), precision)(got, err == nil)
		}

		var sum, retraction Sum
		weight := int64(r.Uint64()) >> (1 + r.IntN(63))
		sum.Add(v)
		sum.AddWeighted(w, weight)
		total := new(big.Int).Add(a, new(big.Int).Mul(b, big.NewInt(weight)))
		expect("Sum", total, 38)(sum.Value())
		mean, _ := new(big.Rat).SetFrac(total, bigPower(from+1)).Float64()
		require("Mean", math.Abs(sum.Mean(10, from)-mean) <= 1e-15*math.Abs(mean))
		retraction.AddWeighted(w, -weight)
		sum.Merge(retraction)
		expect("Merge", a, 38)(sum.Value())
	}
}

func TestParse(t *testing.T) {
	for want, texts := range map[error][]string{
		ErrSyntax: {"", "-", ".", "1.2.3", "1e", "1e+", "e1", "1x1", " 1", "1 ", "--1", "1e1.0", "NaN", "1,5"},
		ErrRange:  {"100", "99.995", "-99.995", "1e99999999999999999999", strings.Repeat("9", 100)},
		nil:       {"99.994", "+7.", "-.5", "0e99999999999", "1E-99999999999", strings.Repeat("0", 100) + "1"},
	} {
		for _, text := range texts {
			if _, err := Parse([]byte(text), 4, 2); !errors.Is(err, want) {
				t.Errorf("Parse(%q): %v, want %v", text, err, want)
			}
		}
	}
}

func TestFromFloat(t *testing.T) {
	for _, c := range []struct {
		f              float64
		bitSize, scale int
		want           string
	}{
		{0.125, 64, 2, "0.13"}, {-2.5, 64, 0, "-3"}, {0.1, 64, 20, "0.10000000000000000000"},
		{float64(float32(0.1)), 32, 10, "0.1000000000"}, {1e38, 64, 0, ""}, {math.NaN(), 64, 0, ""}, {math.Inf(-1), 64, 0, ""},
	} {
		v, ok := FromFloat(c.f, c.bitSize, 38, c.scale)
		if got := string(v.Append(nil, c.scale)); ok != (c.want != "") || ok && got != c.want {
			t.Errorf("FromFloat(%v) = %s, %v, want %q", c.f, got, ok, c.want)
		}
	}
}
