// SPDX-License-Identifier: Apache-2.0

package users

import (
	"crypto/hmac"
	"crypto/sha256"
	"sync"
)

// longPassword is the length in bytes of a generated password. A shorter one is never known without a turn: a guesser would learn from
// the missing answer that a guess was wrong, and the pace would no longer bound guessing.
const longPassword = 24

// proven knows again the long passwords that were right in this process. It holds a keyed digest of stored hash and password for each
// user, so a password that was changed matches no more.
type proven struct {
	key   string
	seals sync.Map // user name to []byte
}

func (p *proven) seal(phc, password string) []byte {
	mac := hmac.New(sha256.New, []byte(p.key))
	mac.Write([]byte(phc + "\x00" + password))
	return mac.Sum(nil)
}

func (p *proven) remember(user, phc, password string) {
	if len(password) >= longPassword {
		p.seals.Store(user, p.seal(phc, password))
	}
}

func (p *proven) knows(user, phc, password string) bool {
	kept, _ := p.seals.Load(user)
	seal, _ := kept.([]byte)
	return hmac.Equal(seal, p.seal(phc, password))
}
