// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"testing"
)

// Release 0.3 stored long keys in full.
func TestOnlyNewLongKeysBecomeDigests(t *testing.T) {
	old, fresh := bytes.Repeat([]byte("a"), 2*LongKeyBytes), bytes.Repeat([]byte("b"), 2*LongKeyBytes)
	exists := func(form []byte) bool { return bytes.Equal(form, old) }
	var s Tables
	if form := s.StoredForm(old, exists); !bytes.Equal(form, old) {
		t.Errorf("a key that is stored in full is sought as %x", form)
	}
	if form := s.StoredForm(fresh, exists); len(form) != 33 || form[0] != digestTag {
		t.Errorf("a new key is stored as %x", form)
	}
}
