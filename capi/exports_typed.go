// SPDX-License-Identifier: Apache-2.0

package main

// #include "rows.h"
import "C"

import (
	"context"

	"github.com/nervix-go/nervix/client"
)

// These exports serve statements.c and appender.c, which have checked the pointers and the timeout.

//export goPrepare
func goPrepare(number, transaction C.uint64_t, named, text C.text_argument, handle *C.nx_statement,
	err **C.nx_error) C.nx_status {
	return answer(err, func() error {
		s, domain, failed := find(number, C.GoString(named))
		if failed != nil {
			return failed
		}
		var r runner = s.client
		if transaction != 0 {
			r = transactions.get(transaction)
		}
		p, failed := newPrepared(r, domain, C.GoString(text))
		if failed == nil {
			handle.number = statements.add(p)
		}
		return failed
	})
}

//export goBind
func goBind(statement C.uint64_t, number C.int32_t, value C.bound_value, err **C.nx_error) C.nx_status {
	return answer(err, func() error { return statements.get(statement).bind(int(number), value) })
}

//export goRun
func goRun(call C.session_call, statement C.uint64_t, out **C.nx_result, err **C.nx_error) C.nx_status {
	return inSession(call, nil, err, func(ctx context.Context, _ *session, _ string) error {
		outcome, failed := statements.get(statement).run(ctx)
		if failed != nil || out == nil {
			return failed
		}
		return giveResult(outcome, out)
	})
}

//export goReleaseStatement
func goReleaseStatement(statement C.uint64_t) {
	guard(func() { statements.remove(statement) })
}

//export goBegin
func goBegin(call C.session_call, domain C.text_argument, level C.int32_t, handle *C.nx_transaction,
	err **C.nx_error) C.nx_status {
	return inSession(call, domain, err, func(ctx context.Context, s *session, domain string) error {
		if domain == "" {
			return errNoDomain
		}
		isolation := client.RepeatableRead
		if level == C.NX_READ_COMMITTED {
			isolation = client.ReadCommitted
		}
		tx, failed := s.client.Begin(ctx, domain, isolation)
		if failed == nil {
			handle.number = transactions.add(tx)
		}
		return failed
	})
}

//export goCommit
func goCommit(call C.session_call, transaction C.uint64_t, err **C.nx_error) C.nx_status {
	return inSession(call, nil, err, func(ctx context.Context, _ *session, _ string) error {
		return lostAsEnded(transactions.get(transaction).Commit(ctx))
	})
}

//export goReleaseTransaction
func goReleaseTransaction(transaction C.uint64_t) {
	guard(func() {
		tx := transactions.remove(transaction)
		if library.Err() == nil { // after a panic, the client's locks may be held for ever
			_ = tx.Close()
		}
	})
}

//export goAppend
func goAppend(number C.uint64_t, schema *C.struct_ArrowSchema, rows *C.struct_ArrowArray, err **C.nx_error) C.nx_status {
	return answer(err, func() error { return appendArray(streams.get(number).appender, schema, rows) })
}

//export goCommitRows
func goCommitRows(call C.session_call, number C.uint64_t, rows *C.int64_t, err **C.nx_error) C.nx_status {
	return inSession(call, nil, err, func(ctx context.Context, _ *session, _ string) error {
		count, failed := streams.get(number).appender.Commit(ctx)
		*rows = C.int64_t(count)
		return lostAsEnded(failed)
	})
}
