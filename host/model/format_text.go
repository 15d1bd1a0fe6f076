// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/textcodec"
	"github.com/nervix-go/nervix/host/kernel/types"
)

var textFormat = format{
	inline: func(schema *types.Schema, _ bool) (*Codec, []binding.Mismatch) {
		plan, mismatches := textcodec.Bind(schema)
		if plan == nil {
			return nil, mismatches
		}
		return &Codec{Payloads: plan.Format(), NewDecoder: plan.NewDecoder, NewEncoder: plan.NewEncoder}, nil
	},
}
