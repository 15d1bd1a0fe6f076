// SPDX-License-Identifier: Apache-2.0

package transport

// Stall holds up whoever has accepted a connection, as busy processors do.
func (s *Server) Stall() (resume func()) {
	s.mu.Lock()
	return s.mu.Unlock
}
