// SPDX-License-Identifier: Apache-2.0

package parse

import "github.com/nervix-go/nervix/host/kernel/vtime"

// flaw is what is wrong with a value and what to do. An empty message means that nothing is.
type flaw struct{ message, hint string }

var instantFlaws = map[vtime.Flaw]flaw{
	vtime.Malformed:    {"the instant is not an RFC 3339 time", "write date, time and offset, such as '2031-05-01T06:00:00Z' or '2031-05-01T08:00:00.25+02:00'"},
	vtime.NoSuchTime:   {"there is no such date or time", "months, days, hours, minutes and seconds have their usual ranges; there is no second 60"},
	vtime.NoSuchOffset: {"there is no such offset", "an offset is Z, or -23:59 to +23:59"},
	vtime.TooFine: {
		"the instant has more than nine fraction digits", "the precision is one nanosecond: write at most nine digits",
	},
	vtime.TooFar: {
		"the instant does not fit 64-bit nanoseconds since 1970",
		"the range is 1677-09-21T00:12:43.145224192Z to 2262-04-11T23:47:16.854775807Z",
	},
}

// instant reads an RFC 3339 instant as exact Unix nanoseconds.
func instant(text string) (ns int64, problem flaw) {
	ns, found := vtime.Parse([]byte(text))
	return ns, instantFlaws[found]
}
