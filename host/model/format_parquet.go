// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/kernel/types"
)

var parquetFormat = format{
	inline: func(schema *types.Schema) (*Codec, []binding.Mismatch) {
		return nil, []binding.Mismatch{{Field: string(schema.Field(0).Name), Text: "cannot be bound: PARQUET is not supported"}}
	},
}
