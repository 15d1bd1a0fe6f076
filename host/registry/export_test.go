// SPDX-License-Identifier: Apache-2.0

package registry

// AsFormat2 is the state without what a snapshot of format 2 has no place for.
func (s *State) AsFormat2() *State {
	next := *s
	next.forgotten = nil
	return &next
}
