// SPDX-License-Identifier: Apache-2.0

package codec

import (
	"bytes"
	"math"
)

// JSON and CSV have no standard for NaN and the infinities, so codecs reject them by default. In SQL they
// are ordinary values, which tables read and views write.

// ParseNonFinite reads nan, inf or infinity at the start of a text, in any case and with an optional sign.
// size is the number of bytes read, or 0.
func ParseNonFinite(text []byte) (x float64, size int) {
	x = math.Inf(1)
	rest, negative := bytes.CutPrefix(text, []byte("-"))
	if negative {
		x = -x
	} else {
		rest = bytes.TrimPrefix(text, []byte("+"))
	}
	for _, word := range []string{"infinity", "inf", "nan"} {
		if word == "nan" {
			x = math.NaN()
		}
		if len(rest) >= len(word) && bytes.EqualFold(rest[:len(word)], []byte(word)) {
			return x, len(text) - len(rest) + len(word)
		}
	}
	return 0, 0
}

// AllowNonFinite makes a new encoder write the strings NaN, Infinity and -Infinity, if it would otherwise
// reject such floats.
func AllowNonFinite(e Encoder) {
	if configurable, ok := e.(interface{ AllowNonFinite() }); ok {
		configurable.AllowNonFinite()
	}
}

// NonFiniteOption is embedded by the encoders that AllowNonFinite affects.
type NonFiniteOption struct{ NonFinite bool }

// AllowNonFinite sets the option.
func (o *NonFiniteOption) AllowNonFinite() { o.NonFinite = true }
