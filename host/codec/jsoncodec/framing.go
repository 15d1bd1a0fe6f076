// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import "github.com/nervix-go/nervix/host/codec/framing"

// Framing tells a source that reads a byte stream where payloads end.
func (d *decoder) Framing() framing.Kind { return framing.JSON }

// Framing allows a source to split a long top-level array if no row depends on the whole payload.
func (u *unfolder) Framing() framing.Kind {
	if root := u.envelope.plan.tree.root; root.field == eachList || root.wildcard {
		return framing.JSONArrays // no field can read from $ here: its path would conflict with EACH
	}
	return framing.JSON
}
