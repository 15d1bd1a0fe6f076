// SPDX-License-Identifier: Apache-2.0

package backupfmt

import (
	"crypto/subtle"
	"io"
	"strings"
)

// SocketBytes is the size from which an archive is worth a Socket.
const SocketBytes = 4 << 20

// Socket is a client's offer to transfer the bytes of an archive over an abstract Unix socket, which
// costs a fraction of the CPU time of QUIC. A node on the same machine connects to it.
//
// Any local process can connect to such a socket or bind its name, so each side first sends its key.
// The keys are random, are used once, and are otherwise sent only within the session.
type Socket struct {
	Name      string `json:"name"`
	NodeKey   string `json:"node_key"`
	ClientKey string `json:"client_key"`
}

// Address returns the address of the socket. Its prefix keeps a request from naming another service.
func (s *Socket) Address() string { return "@nervix-backup-" + s.Name }

// valid reports whether every field has 26 to 64 characters of the base32 alphabet.
func (s *Socket) valid() bool {
	for _, text := range [...]string{s.Name, s.NodeKey, s.ClientKey} {
		if len(text) < 26 || len(text) > 64 || strings.Trim(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") != "" {
			return false
		}
	}
	return true
}

// ReadKey reports whether the next bytes of r are key.
func ReadKey(r io.Reader, key string) bool {
	got := make([]byte, len(key))
	_, err := io.ReadFull(r, got)
	return err == nil && subtle.ConstantTimeCompare(got, []byte(key)) == 1
}
