// SPDX-License-Identifier: Apache-2.0

//go:build poison

package engine

// loans lends copies of guest memory. What the host wrote goes to the guest when the next call
// begins, and then the copy is spoiled.
type loans struct{ out []loan }

type loan struct{ lent, guest []byte }

const spoiled = 0xdb

func (l *loans) lend(data []byte) []byte {
	lent := append([]byte(nil), data...)
	l.out = append(l.out, loan{lent, data})
	return lent
}

func (l *loans) settle() {
	for _, o := range l.out {
		copy(o.guest, o.lent)
		for k := range o.lent {
			o.lent[k] = spoiled
		}
	}
	l.out = l.out[:0]
}
