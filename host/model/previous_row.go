// SPDX-License-Identifier: Apache-2.0

package model

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// PreviousRowMark starts the ast.OpField of an update that carries the row that it replaces. A result table
// sends those while one of its emitters has ENCODE DEBEZIUM. Both rows are then one unit in every outbox and
// redelivery. The value can have sensitive columns, so expressions and clients must get only OpUpdate.
const PreviousRowMark = OpUpdate + ":"

// PreviousRows is the text before the row in such a value. It has a checksum of the column types, because a
// stored update can outlive them. The row is that of rowcodec, in base64.
type PreviousRows string

func previousRowsOf(columns []types.Field) PreviousRows {
	var names []byte
	for _, f := range columns {
		names = fmt.Appendln(names, f.Type)
	}
	return PreviousRows(fmt.Sprintf("%s%08x", PreviousRowMark, crc32.ChecksumIEEE(names)))
}

// previousRowsFor returns the PreviousRows of an updating view, or "" if no emitter needs them.
func previousRowsFor(c catalog.Catalog, relay ident.Ref, columns *types.Schema) PreviousRows {
	for reader := range c.Downstream(relay) {
		if def, ok := c.Find(reader).(*ast.CreateEmitter); ok && def.Sink.Encode.Format == ast.InlineDebezium {
			return previousRowsOf(columns.Fields())
		}
	}
	return ""
}

// AppendOp appends a row of rowcodec with the ast.OpField of an update that replaces previous.
func (p PreviousRows) AppendOp(dst, previous []byte) []byte {
	size := len(p) + base64.RawStdEncoding.EncodedLen(len(previous))
	dst = binary.AppendUvarint(append(dst, 0), uint64(size))
	return base64.RawStdEncoding.AppendEncode(append(dst, p...), previous)
}

// AppendRow appends the previous row in a value of ast.OpField, and reports whether that has one.
func (p PreviousRows) AppendRow(dst []byte, op string) (_ []byte, ok bool) {
	encoded, ok := strings.CutPrefix(op, string(p))
	if !ok {
		return dst, false
	}
	dst, err := base64.RawStdEncoding.AppendDecode(dst, []byte(encoded))
	return dst, err == nil
}
