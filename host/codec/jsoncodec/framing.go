// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import "github.com/nervix-go/nervix/host/codec/framing"

// Framing returns how a source that reads a byte stream delimits payloads. It may split the array
// of EACH if no field reads from outside that array.
func (p *Plan) Framing() framing.Kind {
	switch {
	case p.element == nil && p.arrays:
		return framing.JSONObjects
	case p.element == nil:
		return framing.JSON
	}
	var keys []string
	for n := p.envelope.tree.root; n.field != eachList && !n.wildcard; n = n.children[0] {
		if n.array || len(n.children) != 1 {
			return framing.JSON
		}
		keys = append(keys, n.children[0].path.Steps[len(keys)].Key)
	}
	return framing.JSONArraysAt(keys...)
}

// Framing returns the framing of the decoder's plan.
func (d *decoder) Framing() framing.Kind { return d.plan.Framing() }

// Framing returns the framing of the unfolder's plan.
func (u *unfolder) Framing() framing.Kind { return u.plan.Framing() }
