// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import "github.com/nervix-go/nervix/host/codec"

// Validator checks payloads by the rules of the decoder, without a schema. The zero value is ready.
type Validator struct{ d decoder }

// Validate returns nil if the payload is exactly one JSON value, and otherwise the first error.
func (v *Validator) Validate(payload []byte) *codec.Reject {
	d := &v.d
	d.buf, d.end = payload, len(payload)
	defer d.drop()
	if i := d.skipSpace(0); i == d.end {
		d.fail(codec.Empty, i, "the payload is empty")
	} else if i = d.skipValue(i, 0); i >= 0 {
		if i = d.skipSpace(i); i == d.end {
			return nil
		}
		d.fail(codec.Trailing, i, "unexpected data after the value")
	}
	return &codec.Reject{Offset: d.bad.at, Reason: d.bad.reason, Text: d.bad.text + d.nonFiniteHint()}
}
