// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func (b *builder) protobufCodec(r *report, _ *ast.ProtobufCodec) *Codec {
	r.check(fault.ModelUnsupported, r.name(), "PROTOBUF is not supported by this version")
	return nil
}
