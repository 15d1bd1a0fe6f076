// SPDX-License-Identifier: Apache-2.0

package registry

import "github.com/nervix-go/nervix/host/kernel/ident"

// Format 2 is what version 10f396b wrote. This file holds the rules in which it differs from later formats, and never changes.
const (
	format2              = 2
	format2ValidityMilli = 15 * 60_000
)

// advanceFormat2 is advance for an entry of format 2: time and fence only move forward. What was refused then because a clock had run ahead
// is refused at each replay. Dropped outcomes lie behind the fence, so remembering them changes no result of this format; it counts once a later
// one has taken the fence back.
func (s *State) advanceFormat2(c *Command) *State {
	next := *s
	if next.Now.NS() < c.UTC.NS() {
		next.Now = c.UTC
	}
	now := next.Now.UnixMilli()
	next.fenceMilli = max(next.fenceMilli, now-format2ValidityMilli)
	next.sweptMinute = now / 60_000
	if next.sweptMinute == s.sweptMinute {
		return &next
	}
	next.forget(func(r ident.Reference) bool { return r.UnixMilli() <= next.fenceMilli })
	next.transactions = s.transactions.without(func(_ ident.Reference, t *Transaction) bool {
		return t.State.Finished() && next.Now.NS()-t.Finished.NS() >= int64(next.Limits.Tombstone)
	})
	return &next
}

// beforeFormat4 marks the rules that format 3 shares with format 2: full outcomes refuse a command, stored limits stay as they are, and only the
// text of definitions is bounded.
func (c *Command) beforeFormat4() bool { return c.OlderFormat == format2 || c.OlderFormat == 3 }
