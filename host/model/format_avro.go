// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/codec/avrocodec"
	"github.com/nervix-go/nervix/host/codec/binding"
)

var avroFormat = format{
	wire: func(r *report, w *Wire) { w.pathConflicts(r, avrocodec.CheckPaths(w.fields)) },
	bind: bindAvro,
}

func bindAvro(_ *report, c *wireCodec) (*Codec, []binding.Mismatch) {
	plan, mismatches := avrocodec.Bind(string(c.wire.Ref.Name), c.wire.Strict, c.wire.fields, c.schema, c.times)
	if plan == nil {
		return nil, mismatches
	}
	made := &Codec{Payloads: plan.Format(), NewDecoder: plan.NewDecoder, DecodeOnly: plan.DecodeOnly()}
	if made.DecodeOnly == "" {
		made.NewEncoder = plan.NewEncoder
	}
	return made, nil
}
