// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import "github.com/nervix-go/nervix/host/codec/framing"

// Framing tells a source that reads a byte stream where payloads end.
func (d *decoder) Framing() framing.Kind {
	if d.plan.arrays {
		return framing.JSONObjects
	}
	return framing.JSON
}

// Framing allows a source to split the array of EACH if no field reads from outside that array.
func (u *unfolder) Framing() framing.Kind {
	var keys []string
	for n := u.envelope.plan.tree.root; n.field != eachList && !n.wildcard; n = n.children[0] {
		if n.array || len(n.children) != 1 {
			return framing.JSON
		}
		keys = append(keys, n.children[0].path.Steps[len(keys)].Key)
	}
	return framing.JSONArraysAt(keys...)
}
