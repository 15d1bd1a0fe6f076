// SPDX-License-Identifier: Apache-2.0

package ack

import (
	"slices"
)

// ArriveRun is Arrive for consecutive deliveries: position i is values[offsets[i]:offsets[i+1]]. It appends
// their tokens and counts the redeliveries. First deliveries with short positions of one length are added together.
func (w *Window) ArriveRun(tokens []uint64, values []byte, offsets []int32) (_ []uint64, again int) {
	for len(offsets) > 1 {
		length, count := int(offsets[1]-offsets[0]), 1
		if len(w.rejected) == 0 && length <= maxInlineBytes {
			count = equalLengths(offsets)
		}
		positions := values[offsets[0]:offsets[count]]
		offsets = offsets[count:]
		if count == 1 {
			token, repeated := w.Arrive(positions)
			tokens = append(tokens, token)
			if repeated {
				again++
			}
			continue
		}
		w.volatile += count
		w.open += count
		first := w.ring.pushRun(positions, length, count)
		tokens = slices.Grow(tokens, count)[:len(tokens)+count]
		added := tokens[len(tokens)-count:]
		for n := range added {
			added[n] = tokenOf(first+uint64(n), 0)
		}
	}
	return tokens, again
}

// Consecutive returns the number of leading tokens that have the same attempt and consecutive arrivals.
func Consecutive(tokens []uint64) int {
	for i := 1; i < len(tokens); i++ {
		if tokens[i] != tokens[i-1]+1<<attemptBits {
			return i
		}
	}
	return len(tokens)
}

// Following returns the token of the same attempt at the delivery that arrived n places after that of token.
func Following(token, n uint64) uint64 { return token + n<<attemptBits }

// equalLengths returns the number of leading values that are as long as the first, which must exist.
func equalLengths(offsets []int32) int {
	length := offsets[1] - offsets[0]
	for i := 2; i < len(offsets); i++ {
		if offsets[i]-offsets[i-1] != length {
			return i - 1
		}
	}
	return len(offsets) - 1
}

// Expect counts, for each token, one row of its attempt that is on its way.
func (w *Window) Expect(tokens ...uint64) {
	for _, token := range tokens {
		if d := w.ring.find(token); d != nil {
			d.pending++
		}
	}
}

// Seal says that all rows of the attempts were counted; a delivery without rows on their way has succeeded.
func (w *Window) Seal(tokens ...uint64) {
	if w.isPlain() {
		w.sealPlain(tokens)
		return
	}
	for _, token := range tokens {
		if d := w.ring.find(token); d != nil && d.state == filling {
			d.state = sealed
			w.settleIfDone(d, token>>attemptBits)
		}
	}
}

// isPlain reports whether settling a delivery only changes its state and the count of open ones.
func (w *Window) isPlain() bool { return !w.NoAck && !w.Abandon && len(w.trouble) == 0 }

// sealPlain is Seal for a plain window. Behind a filter, a branch on whether a delivery has rows would often
// be mispredicted.
func (w *Window) sealPlain(tokens []uint64) {
	r, done := w.ring, 0
	for _, token := range tokens {
		if d := r.find(token); d != nil && d.state == filling {
			empty := int((uint64(uint32(d.pending)) - 1) >> 63)
			d.state = sealed + state(empty)*(settled-sealed)
			done += empty
		}
	}
	w.open -= done
}

// resolve undoes Expect: the rows have arrived.
func (w *Window) resolve(tokens []uint64) {
	// The rows of a bundle are sorted by key, so they visit the ring in random order. Most belong to the
	// oldest deliveries.
	w.ring.prefetch(2 * len(tokens))
	for _, token := range tokens {
		if d := w.ring.find(token); d != nil {
			d.pending--
			w.settleIfDone(d, token>>attemptBits)
		}
	}
}
