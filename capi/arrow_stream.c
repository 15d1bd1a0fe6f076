/* SPDX-License-Identifier: Apache-2.0
 * A query as a stream of the Arrow C stream interface. */
#include "guards.h"
#include "rows.h"

#include <errno.h>
#include <stdlib.h>

typedef struct exported_query {
  nx_query *query; /* a reference of its own */
  int64_t timeout_ns;
  /* The result of the last call. Rows may be missing after a failure, so every later call repeats it. */
  nx_status status;
  nx_error *error;
} exported_query;

static int error_number(nx_status status) {
  switch (status) {
  case NX_OK:
  case NX_DONE: return 0;
  case NX_TIMEOUT: return ETIMEDOUT;
  case NX_INTERRUPTED: return EINTR;
  case NX_ERR_MEMORY: return ENOMEM;
  }
  return EIO;
}

static int get_schema(struct ArrowArrayStream *self, struct ArrowSchema *out) {
  exported_query *x = self->private_data;
  return error_number(nx_query_schema(x->query, out, nullptr));
}

static int get_next(struct ArrowArrayStream *self, struct ArrowArray *out) {
  exported_query *x = self->private_data;
  out->release = nullptr; /* with a result of 0, this marks the end */
  if (x->status < 0) return error_number(x->status);
  nx_batch *rows;
  x->status = nx_query_next(x->query, x->timeout_ns, &rows, &x->error);
  if (x->status == NX_OK) x->status = nx_batch_export(rows, out, nullptr, &x->error);
  nx_batch_release(rows);
  return error_number(x->status);
}

static const char *get_last_error(struct ArrowArrayStream *self) {
  const exported_query *x = self->private_data;
  if (x->status == NX_TIMEOUT) return "no rows arrived within the timeout";
  if (x->status == NX_INTERRUPTED) return "the session was interrupted";
  return x->error ? nx_error_report(x->error) : nullptr;
}

static void release_stream(struct ArrowArrayStream *self) {
  exported_query *x = self->private_data;
  nx_query_release(x->query);
  nx_error_release(x->error);
  free(x);
  self->release = nullptr;
}

nx_status nx_query_export(nx_query *q, int64_t timeout_ns, struct ArrowArrayStream *out, nx_error **err) {
  if (out) out->release = nullptr;
  ENTER(q, KIND_QUERY, "the query");
  NEED(out);
  TRY(check_timeout(__func__, timeout_ns, err));
  exported_query *x = malloc(sizeof *x);
  if (!x) return error_constant(NX_ERR_MEMORY, err);
  *x = (exported_query){.query = object_retain(q, KIND_QUERY), .timeout_ns = timeout_ns};
  *out = (struct ArrowArrayStream){get_schema, get_next, get_last_error, release_stream, x};
  return NX_OK;
}
