// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"math"
	"testing"
)

func TestFloatsInEachJSONStyle(t *testing.T) {
	for _, c := range []struct {
		x          float64
		key, codec string
	}{
		{math.NaN(), `"NaN"`, `"NaN"`},
		{math.Inf(-1), `"-Infinity"`, `"-Infinity"`},
		{math.Copysign(0, -1), "0", "-0"},
		{1e-5, "1e-05", "0.00001"},
		{1e21, "1e+21", "1e+21"},
	} {
		key := string(keyStyle.appendFloat(nil, c.x, 64))
		codec := string(CodecStyle.appendFloat(nil, c.x, 64))
		if key != c.key || codec != c.codec {
			t.Errorf("got %s and %s, want %s and %s", key, codec, c.key, c.codec)
		}
	}
}
