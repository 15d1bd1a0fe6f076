// SPDX-License-Identifier: Apache-2.0

package sqltime

import (
	"bytes"
	"time"

	"github.com/nervix-go/nervix/host/expr/scan"
)

// ParseFieldInstant reads a timestamp that a source has sent, and returns it in UTC. Tables, sinks and
// checksums share it, so that a text is the same instant in all of them.
//
// It accepts the spellings of scan.LenientDatetime and of ParseInstant. Unlike a cast it requires four
// digits of the year, because the order in 01/02/03 is unknown. The caller checks the range of the year.
func ParseFieldInstant(text []byte) (time.Time, error) {
	if ns, ok := scan.LenientDatetime(text); ok {
		return time.Unix(0, ns).UTC(), nil
	}
	if !hasFullYear(text) {
		return time.Time{}, ErrRange
	}
	t, err := ParseInstant(text)
	return t.UTC(), err
}

// ParseFieldDate is like ParseFieldInstant for a date. It ignores a valid time and offset after it.
func ParseFieldDate(text []byte) (time.Time, error) {
	text = bytes.TrimSpace(text)
	if !hasFullYear(text) {
		return time.Time{}, errNotDate
	}
	day, err := ParseDate(text)
	if err == nil {
		return day, nil
	}
	if _, ok := scan.LenientDatetime(text); ok {
		return ParseDate(text[:len(time.DateOnly)])
	}
	return day, err
}

func hasFullYear(text []byte) bool {
	_, ok := scan.Digits(text[:min(len(text), len("2006"))])
	return ok
}
