// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"cmp"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/wire/gen/sessionfb"
)

// FeatureTypedSQL in a greeting means that the node serves streams of the kind RowsAppender, accepts
// FormatArrow, and begins transactions with an isolation level.
const FeatureTypedSQL = "typed_sql"

// MaxReturnedBytes is the size of the values in ReturnedRows. It leaves room for the rest of a frame.
const MaxReturnedBytes = 3 << 20

// RowsCommit follows the last batch of an appender. The node commits all batches and responds with
// RowsEnded. If the stream ends before this frame, the node discards them.
type RowsCommit struct{}

func (RowsCommit) rowsClientBody() {}

// ReturnedRows has all rows of RETURNING.
type ReturnedRows struct {
	Fields []types.Field
	// Message is an Arrow record batch with the schema RowsSchema(RowsQuery, Fields), or empty without rows.
	Message []byte
}

func packReturned(rows *ReturnedRows) *sessionfb.ReturnedRowsT {
	if rows == nil {
		return nil
	}
	return &sessionfb.ReturnedRowsT{Fields: packFields(rows.Fields), Message: rows.Message}
}

func (r *outcomeReader) returned(x *sessionfb.ReturnedRows) *ReturnedRows {
	if x == nil {
		return nil
	}
	t := x.UnPack()
	fields, ok := unpackFields(t.Fields)
	if !ok {
		r.broken = cmp.Or(r.broken, "a returned field has an invalid type")
	}
	return &ReturnedRows{Fields: fields, Message: t.Message}
}
