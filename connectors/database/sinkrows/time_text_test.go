// SPDX-License-Identifier: Apache-2.0

package sinkrows

import (
	"testing"
	"time"
)

func TestParseTime(t *testing.T) {
	for text, want := range map[string]string{
		"0001-01-01":                    "0001-01-01T00:00:00Z",
		"9999-12-31 23:59:59.5+00":      "9999-12-31T23:59:59.5Z",
		"9999-12-31T23:59:59.999Z":      "9999-12-31T23:59:59.999Z",
		"2020-01-01T01:00:00+02:00":     "2019-12-31T23:00:00Z",
		"9999-12-31T23:00:00-02:00":     "",
		"2020-01-01T01:00:00":           "2020-01-01T01:00:00Z",
		"2020-01-01 01:00:00+0200":      "2019-12-31T23:00:00Z",
		"2020-01-01 01:00":              "2020-01-01T01:00:00Z",
		"2020-01-01 01:00:00.123456789": "2020-01-01T01:00:00.123456789Z",
		"0001-01-01 BC":                 "",
		"0001-01-01 00:00:00 BC":        "",
		"0001-01-01 00:00:00+00 BC":     "",
		"2020-02-30":                    "",
		"0000-00-00":                    "",
		"infinity":                      "",
	} {
		got := ""
		if parsed, ok := ParseTime(text); ok {
			got = parsed.Format(time.RFC3339Nano)
		}
		if got != want {
			t.Errorf("ParseTime(%q) = %q, want %q", text, got, want)
		}
	}
}
