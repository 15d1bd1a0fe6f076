/* SPDX-License-Identifier: Apache-2.0
 * The functions of nervix.h for statements, their parameters and transactions. They enter Go through exports_typed.go. */
#include "_cgo_export.h"
#include "decimal.h"
#include "guards.h"
#include "memcheck.h"
#include "rows.h"

#include <stdlib.h>

/* ---- statement ---- */

/* transaction is its number in Go, or 0 for a statement of the session. */
static nx_status prepare(nx_session *s, uint64_t transaction, const char *domain, const char *statement, nx_statement **out,
                         nx_error **err) {
  nx_statement *st = object_new(KIND_STATEMENT, sizeof *st, 0);
  if (!st) return error_constant(NX_ERR_MEMORY, err);
  const nx_status status = with_object(goPrepare(s->number, transaction, domain, statement, st, err), &st, err);
  if (status != NX_OK) {
    free(st);
    return status;
  }
  st->session = session_pin(s);
  *out = st;
  return NX_OK;
}

nx_status nx_statement_prepare(nx_session *s, const char *domain, const char *statement, nx_statement **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(s, KIND_SESSION, "the session");
  NEED(statement);
  NEED(out);
  return prepare(s, 0, domain, statement, out, err);
}

nx_status nx_statement_execute(nx_statement *st, int64_t timeout_ns, nx_result **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(st, KIND_STATEMENT, "the statement");
  BEGIN_ON(st->session, call);
  return with_object(goRun(call, st->number, out, err), out, err);
}

nx_status nx_statement_query(nx_statement *st, int64_t timeout_ns, nx_query **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(st, KIND_STATEMENT, "the statement");
  NEED(out);
  BEGIN_ON(st->session, call);
  void *opened = nullptr;
  TRY(stream_open(st->session, call, KIND_QUERY, sizeof **out, (stream_source){.statement = st->number}, &opened, err));
  *out = opened;
  return NX_OK;
}

void nx_statement_release(nx_statement *st) {
  if (!object_drop(st, KIND_STATEMENT) || process_forked()) return;
  goReleaseStatement(st->number);
  session_unpin(st->session);
  object_retire(st);
}

/* ---- parameters ---- */

static nx_status bind_value(nx_statement *st, int32_t number, bound_value value, nx_error **err) {
  return with_object(goBind(st->number, number, value, err), nullptr, err);
}

/* The body of a function that binds the value with the given members. */
#define BIND(...)                             \
  ENTER(st, KIND_STATEMENT, "the statement"); \
  return bind_value(st, number, (bound_value){__VA_ARGS__}, err)

/* The same for one that takes memory. */
#define BIND_MEMORY(value_type, pointer)                                                            \
  ENTER(st, KIND_STATEMENT, "the statement");                                                       \
  if (size > PTRDIFF_MAX) return error_argument(__func__, "size", "is larger than any array", err); \
  if (size) NEED(pointer);                                                                          \
  return bind_value(st, number, (bound_value){.type = value_type, .data = pointer, .size = size}, err)

nx_status nx_bind_null(nx_statement *st, int32_t number, nx_error **err) { BIND(.type = BOUND_NULL); }
nx_status nx_bind_bool(nx_statement *st, int32_t number, int value, nx_error **err) { BIND(.type = NX_TYPE_BOOL, .integer = value); }
nx_status nx_bind_int(nx_statement *st, int32_t number, int64_t value, nx_error **err) { BIND(.type = NX_TYPE_INT, .integer = value); }

nx_status nx_bind_uint(nx_statement *st, int32_t number, uint64_t value, nx_error **err) {
  BIND(.type = NX_TYPE_UINT, .integer = (int64_t)value);
}

nx_status nx_bind_double(nx_statement *st, int32_t number, double value, nx_error **err) { BIND(.type = NX_TYPE_DOUBLE, .real = value); }

nx_status nx_bind_decimal(nx_statement *st, int32_t number, const nx_decimal *value, nx_error **err) {
  ENTER(st, KIND_STATEMENT, "the statement");
  NEED(value);
  char text[NX_DECIMAL_TEXT];
  return bind_value(st, number, (bound_value){.type = NX_TYPE_DECIMAL, .data = nx_decimal_format(value, text)}, err);
}

nx_status nx_bind_text(nx_statement *st, int32_t number, const char *text, size_t size, nx_error **err) { BIND_MEMORY(NX_TYPE_TEXT, text); }

nx_status nx_bind_bytes(nx_statement *st, int32_t number, const void *data, size_t size, nx_error **err) {
  BIND_MEMORY(NX_TYPE_BYTES, data);
}

nx_status nx_bind_date(nx_statement *st, int32_t number, int32_t days, nx_error **err) { BIND(.type = NX_TYPE_DATE, .integer = days); }
nx_status nx_bind_time(nx_statement *st, int32_t number, int64_t ns, nx_error **err) { BIND(.type = NX_TYPE_TIME, .integer = ns); }

nx_status nx_bind_timestamp(nx_statement *st, int32_t number, int64_t ns, nx_error **err) {
  BIND(.type = NX_TYPE_TIMESTAMP, .integer = ns);
}

nx_status nx_bind_interval(nx_statement *st, int32_t number, const nx_interval *value, nx_error **err) {
  ENTER(st, KIND_STATEMENT, "the statement");
  NEED(value);
  return bind_value(st, number, (bound_value){.type = NX_TYPE_INTERVAL, .interval = *value}, err);
}

nx_status nx_bind_list(nx_statement *st, int32_t number, int64_t count, nx_error **err) { BIND(.type = NX_TYPE_LIST, .integer = count); }
nx_status nx_bind_json(nx_statement *st, int32_t number, const char *text, size_t size, nx_error **err) { BIND_MEMORY(BOUND_JSON, text); }

/* ---- transaction ---- */

nx_status nx_transaction_begin(nx_session *s, const char *domain, int32_t isolation, int64_t timeout_ns, nx_transaction **out,
                               nx_error **err) {
  if (out) *out = nullptr;
  ENTER(s, KIND_SESSION, "the session");
  NEED(out);
  if (isolation != NX_REPEATABLE_READ && isolation != NX_READ_COMMITTED) return error_argument(__func__, "isolation", "is unknown", err);
  BEGIN(call);
  nx_transaction *t = object_new(KIND_TRANSACTION, sizeof *t, 0);
  if (!t) return error_constant(NX_ERR_MEMORY, err);
  const nx_status status = with_object(goBegin(call, domain, isolation, t, err), &t, err);
  if (status != NX_OK) {
    free(t);
    return status;
  }
  t->session = session_pin(s);
  *out = t;
  return NX_OK;
}

nx_status nx_transaction_prepare(nx_transaction *t, const char *statement, nx_statement **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(t, KIND_TRANSACTION, "the transaction");
  NEED(statement);
  NEED(out);
  return prepare(t->session, t->number, nullptr, statement, out, err);
}

nx_status nx_transaction_commit(nx_transaction *t, int64_t timeout_ns, nx_error **err) {
  ENTER(t, KIND_TRANSACTION, "the transaction");
  BEGIN_ON(t->session, call);
  return with_object(goCommit(call, t->number, err), nullptr, err);
}

void nx_transaction_release(nx_transaction *t) {
  if (!object_drop(t, KIND_TRANSACTION) || process_forked()) return;
  goReleaseTransaction(t->number);
  session_unpin(t->session);
  object_retire(t);
}
