// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"io"
	"testing"
)

// The check that is carried on from line to line is the one that the file gives, and fails when a byte shortly before the position changes.
func FuzzChecks(f *testing.F) {
	f.Add([]byte("a line\r\n \n\x00\x00another\n"), uint16(1000))
	f.Add(append(bytes.Repeat([]byte("x"), 50_000), "\nshort\n"...), uint16(12))
	f.Fuzz(func(t *testing.T, piece []byte, times uint16) {
		text := bytes.Repeat(piece, min(int(times), 1<<20/(len(piece)+1)))
		for l := newLines(bytes.NewReader(text), 100, place{}); ; {
			if _, err := l.next(); err != nil {
				if err == io.EOF && l.at != int64(len(text)) {
					t.Fatalf("ended at %d of %d", l.at, len(text))
				}
				return
			}
			at := position{place: place{end: l.at}, check: l.check, checked: true}
			for _, want := range []bool{true, false} {
				if got, err := at.standsIn(bytes.NewReader(text)); got != want || err != nil {
					t.Fatalf("at %d: %v, %v", l.at, got, err)
				}
				text[max(0, l.at-checkLead)] ^= 1
			}
		}
	})
}

// Whatever was stored, it does not fit beyond the end of a file.
func FuzzStored(f *testing.F) {
	at := position{place: place{0, 400, 1}}
	f.Add(identity{sum: hashOf(nil)}.bytes(), at.put(new([positionBytes]byte)))
	f.Fuzz(func(t *testing.T, given, pos []byte) {
		at, _ := parsePosition(pos)
		if id, ok := parseIdentity(given); ok {
			if fits, _ := id.fits(bytes.NewReader([]byte("one\n")), at); fits && at.end > 4 {
				t.Errorf("%+v fits", at)
			}
		}
	})
}
