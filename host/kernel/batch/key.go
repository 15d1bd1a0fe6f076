// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Key identifies a concrete branch. Keys are interned by whoever builds them, so most comparisons are of pointers; Equal decides.
type Key struct {
	// Branch is the branch declaration; two branches over one schema are different.
	Branch ident.Name
	// Text is the canonical JSON text of the key fields (nspl 12.1). It may hold sensitive values: show Fingerprint instead.
	Text string
	// Hash is HashText of Text; it spreads keys over lanes and tables.
	Hash uint64

	// values are the key fields, packed, for `branch.f`. A key refers to no batch and no other key, so a branch that lives long pins nothing.
	values string
	form   *KeyForm
}

// HashText is the hash of the key with this canonical text.
func HashText(text string) uint64 { return xxh3.HashString(text) }

// Equal says whether both name one concrete branch.
func (k *Key) Equal(o *Key) bool {
	if k == o {
		return true
	}
	return k != nil && o != nil && k.Hash == o.Hash && k.Branch == o.Branch && k.Text == o.Text
}

// Fingerprint is what diagnostics show instead of the key: the first 16 bytes of SHA-256 of the branch name and the canonical text.
func (k *Key) Fingerprint() string {
	sum := sha256.Sum256([]byte(string(k.Branch) + "\x00" + k.Text))
	return hex.EncodeToString(sum[:16])
}
