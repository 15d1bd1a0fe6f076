// SPDX-License-Identifier: Apache-2.0

package members

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"regexp"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	invitePrefix = "nervix-invite-1."
	// checkBytes of a SHA-256 end an invite. They detect copying errors; the secret authenticates.
	checkBytes = 4
)

var inviteText = regexp.MustCompile(regexp.QuoteMeta(invitePrefix) + `([\w-]+)`)

// Invite is what a node needs to find a cluster, to trust it and to be admitted.
type Invite struct {
	Ticket
	// Links are the addresses of the members when it was issued.
	Links []string
}

// Ticket is the part of an invite that is sent to the cluster. Its field order is the encoding.
type Ticket struct {
	Cluster ident.Reference
	// Authority is the SHA-256 of the public key that signs the certificates of the cluster.
	Authority [sha256.Size]byte
	ExpiresNS int64 // UTC
	Secret    [32]byte
}

// NewInvite returns an invite and the command that makes it valid. The issuer is listed first,
// because it is known to be running.
func NewInvite(s *registry.State, issuer ident.Node, authority [sha256.Size]byte, expires vtime.UTC) (Invite, *registry.InviteNode) {
	i := Invite{Ticket{Authority: authority, ExpiresNS: expires.NS()}, []string{s.Nodes[issuer].Link}}
	i.Cluster, _ = ident.ParseReference(s.Cluster)
	_, _ = rand.Read(i.Secret[:])
	for _, id := range s.NodeIDs() {
		if n := s.Nodes[id]; id != issuer && n.Role == registry.Voter {
			i.Links = append(i.Links, n.Link)
		}
	}
	return i, &registry.InviteNode{Hash: i.hash(), Expires: expires}
}

func (t Ticket) hash() registry.Digest { return sha256.Sum256(t.Secret[:]) }

// Reveal returns the invite as one word, secret included.
func (i Invite) Reveal() string {
	b, _ := binary.Append(nil, binary.LittleEndian, i.Ticket)
	b = append(b, strings.Join(i.Links, " ")...)
	return invitePrefix + base64.RawURLEncoding.EncodeToString(append(b, check(b)...))
}

func check(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:checkBytes]
}

// ParseInvite finds an invite in text, such as the output of INVITE NODE in any format, in UTF-8 or
// UTF-16. The error is `cluster.invite`.
func ParseInvite(text []byte) (Invite, error) {
	found := inviteText.FindSubmatch(bytes.ReplaceAll(text, []byte{0}, nil))
	if found == nil {
		return Invite{}, Refusal("the invite is missing or invalid: no word begins with " + strings.TrimSuffix(invitePrefix, "."))
	}
	var i Invite
	b, err := base64.RawURLEncoding.Strict().DecodeString(string(found[1]))
	if end := len(b) - checkBytes; err == nil && end > 0 && bytes.Equal(check(b[:end]), b[end:]) {
		if n, err := binary.Decode(b[:end], binary.LittleEndian, &i.Ticket); err == nil {
			i.Links = strings.Fields(string(b[n:end]))
		}
	}
	if len(i.Links) == 0 {
		return Invite{}, Refusal("the invite is invalid; it may have been truncated or changed in copying")
	}
	return i, nil
}

// Refusal returns the error for an invite that will never work.
func Refusal(why string) error {
	return fault.New(fault.ClusterInvite, "join", ident.Ref{}, why+`; get another one with nervix -c "INVITE NODE"`, nil)
}
