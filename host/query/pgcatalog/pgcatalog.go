// SPDX-License-Identifier: Apache-2.0

// Package pgcatalog supplies the relations and functions of pg_catalog and information_schema, and the
// system relations of the schema nervix. It sees definitions, but never the rows of users.
//
// The SQL compiler gets their types from Describe and FindFunction. While a query runs, a Reader builds the
// rows and computes the functions for its client. The package recognizes no query by its text.
//
// To add a relation, list its columns in relations.txt and, unless it is empty, add to rowGenerators. To
// add a function, add its signature in one of the files functions_*.go.
package pgcatalog

import (
	"cmp"
	"context"
	"fmt"

	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query"
)

const defaultMemoryLimit = 256 << 20

// Measured sizes in bytes of what a Reader keeps for the definitions of a database.
const (
	relationBytes = 1000
	columnBytes   = 500
)

// A Reader has the catalog for one execution of a query. It loads the definitions on first use, so all
// relations and functions of the query agree. It is not safe for concurrent use.
type Reader struct {
	session Session
	// ctx is that of the current call of Read or Call.
	ctx    context.Context
	loaded *catalog // see Reader.catalog
	// account holds the memory of loaded.
	account *memaccount.Account
}

// NewReader returns a reader whose memory is reserved in the account of ctx. The caller must close it.
func NewReader(ctx context.Context, session Session) *Reader {
	return &Reader{session: session, account: memaccount.FromContext(ctx).Open()}
}

// Close releases the memory of the definitions.
func (x *Reader) Close() { x.account.Close() }

// checkLimit aborts if one part of the catalog is larger than a query may be.
func (x *Reader) checkLimit(bytes int64) {
	limit := cmp.Or(x.session.MemoryLimit, defaultMemoryLimit)
	if bytes > limit {
		abortOn(query.NewError(fault.QueryMemory, fmt.Sprintf("the catalog needs more than %d bytes of memory", limit),
			"raise --query-memory"))
	}
}

func (x *Reader) reserveDefinitions(d *Definitions) {
	var bytes int64
	for _, r := range d.Relations {
		bytes += relationBytes + columnBytes*int64(len(r.Columns))
	}
	x.checkLimit(bytes)
	abortOn(x.account.Reserve(x.ctx, bytes))
}

// An abort is the panic by which an error unwinds to Read or Call.
type abort struct{ err error }

func fail(code fault.Code, format string, args ...any) {
	panic(abort{query.NewError(code, fmt.Sprintf(format, args...), "")})
}

func abortOn(err error) {
	if err != nil {
		panic(abort{err})
	}
}

// recoverAbort must be deferred.
func recoverAbort(err *error) {
	switch cause := recover().(type) {
	case nil:
	case abort:
		*err = cause.err
	default:
		panic(cause)
	}
}
