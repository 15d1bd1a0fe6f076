/* SPDX-License-Identifier: Apache-2.0
 * The functions of nervix.h for statements that run in the background. They enter Go through exports_typed.go. */
#include "_cgo_export.h"
#include "guards.h"
#include "memcheck.h"
#include "rows.h"

#include <stdlib.h>

/* number is that of a transaction in Go for START_COMMIT, and otherwise that of a statement. */
static nx_status start(nx_session *s, int action, uint64_t number, nx_pending **out, nx_error **err) {
  nx_pending *p = object_new(KIND_PENDING, sizeof *p, 0);
  if (!p) return error_constant(NX_ERR_MEMORY, err);
  const nx_status status = with_object(goStart(s->number, action, number, p, err), &p, err);
  if (status != NX_OK) {
    free(p);
    return status;
  }
  p->session = session_pin(s);
  *out = p;
  return NX_OK;
}

nx_status nx_statement_start(nx_statement *st, nx_pending **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(st, KIND_STATEMENT, "the statement");
  NEED(out);
  return start(st->session, START_EXECUTE, st->number, out, err);
}

nx_status nx_statement_start_query(nx_statement *st, nx_pending **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(st, KIND_STATEMENT, "the statement");
  NEED(out);
  return start(st->session, START_QUERY, st->number, out, err);
}

nx_status nx_transaction_start_commit(nx_transaction *t, nx_pending **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(t, KIND_TRANSACTION, "the transaction");
  NEED(out);
  return start(t->session, START_COMMIT, t->number, out, err);
}

int nx_pending_fd(const nx_pending *p) { return !process_forked() && object_is(p, KIND_PENDING) ? p->fd : -1; }

nx_status nx_pending_result(nx_pending *p, int64_t timeout_ns, nx_result **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(p, KIND_PENDING, "the pending statement");
  BEGIN_ON(p->session, call);
  TRY(with_object(goAwaitPending(call, p->number, 0, err), nullptr, err));
  return out ? with_object(goPendingResult(p->number, out, err), out, err) : NX_OK;
}

nx_status nx_pending_query(nx_pending *p, int64_t timeout_ns, nx_query **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(p, KIND_PENDING, "the pending statement");
  NEED(out);
  BEGIN_ON(p->session, call);
  TRY(with_object(goAwaitPending(call, p->number, 1, err), nullptr, err));
  void *opened = nullptr;
  TRY(stream_open(p->session, call, KIND_QUERY, sizeof **out, (stream_source){.pending = p->number}, &opened, err));
  *out = opened;
  return NX_OK;
}

void nx_pending_cancel(nx_pending *p) {
  if (!process_forked() && object_is(p, KIND_PENDING)) goCancelPending(p->number);
}

void nx_pending_release(nx_pending *p) {
  if (!object_drop(p, KIND_PENDING) || process_forked()) return;
  goReleasePending(p->number);
  session_unpin(p->session);
  object_retire(p);
}
