// SPDX-License-Identifier: Apache-2.0

package client

import "testing"

func TestArgumentsMustBeUTF8(t *testing.T) {
	for _, c := range []struct {
		argument any
		isValid  bool
	}{
		{"a\xffb", false},
		{[]string{"a", "\xc3"}, false},
		{map[string]int{"\xff": 1}, false},
		{struct{ Name *string }{new("\xff")}, false},
		{"a\uFFFDb", true},
		{[]any{"\uFFFD", `\ufffd`, 1.5}, true},
		{[]byte("\xff"), true},
	} {
		value, _, err := encodeArgument(c.argument)
		if (err == nil) != c.isValid {
			t.Errorf("%#v became %s, with the error %v", c.argument, value, err)
		}
	}
}
