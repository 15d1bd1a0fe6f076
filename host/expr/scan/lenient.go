// SPDX-License-Identifier: Apache-2.0

package scan

import "bytes"

// LenientDatetime is Datetime for the forms that SQL accepts. The time of day, its seconds and the offset
// may be omitted and then are zero. An offset may also be +01, +0100 or UTC, and may follow a space.
func LenientDatetime(s []byte) (ns int64, ok bool) {
	if ns, ok := Datetime(s); ok {
		return ns, true
	}
	const date, minutes = len("2006-01-02"), len("2006-01-02 15:04")
	var buf [64]byte
	s = bytes.TrimSpace(s)
	if len(s) < date || len(s) > len(buf) {
		return 0, false
	}
	var offset []byte
	if at := bytes.IndexAny(s[date:], "+-ZzU"); at >= 0 {
		offset = s[date+at:]
		s = bytes.TrimSpace(s[:date+at])
	}
	full := append(buf[:0], s...)
	switch len(s) {
	case date:
		full = append(full, "T00:00:00"...)
	case minutes:
		full = append(full, ":00"...)
	}
	switch {
	case len(offset) == 0 || string(offset) == "UTC":
		full = append(full, 'Z')
	case len(offset) == len("+01"):
		full = append(append(full, offset...), ":00"...)
	case len(offset) == len("+0100"):
		full = append(full, offset[0], offset[1], offset[2], ':', offset[3], offset[4])
	default:
		full = append(full, offset...)
	}
	return Datetime(full)
}
