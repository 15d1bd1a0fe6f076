// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// encodeRoster writes a line with the generation of the domain, and one for each key. Canonical JSON has neither tabs nor line feeds.
func encodeRoster(generation ident.Generation, keys []*batch.Key) []byte {
	b := fmt.Appendf(nil, "%d\n", generation)
	for _, key := range keys {
		before := len(b)
		if key != nil {
			b = base64.RawStdEncoding.AppendEncode(append(append(b, key.Text...), '\t'), []byte(key.Packed()))
		}
		if b = append(b, '\n'); len(b) > rosterBytes {
			b = b[:before]
		}
	}
	return b
}

// decodeRoster gives the keys, and none of another generation: STOP has ended those branches. form is nil for an unbranched processor.
func decodeRoster(b []byte, generation ident.Generation, form *batch.KeyForm) (keys []*batch.Key) {
	head, lines, _ := strings.Cut(string(b), "\n")
	if head != strconv.FormatUint(uint64(generation), 10) {
		return nil
	}
	for line := range strings.Lines(lines) {
		if form == nil {
			return []*batch.Key{nil}
		}
		text, fields, _ := strings.Cut(line, "\t")
		packed, err := base64.RawStdEncoding.DecodeString(fields)
		if key := form.Unpack(strings.Clone(text), packed); err == nil && key != nil { // a key must not pin the whole roster
			keys = append(keys, key)
		}
	}
	return keys
}
