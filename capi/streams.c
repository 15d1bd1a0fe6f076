/* SPDX-License-Identifier: Apache-2.0
 * The functions of nervix.h for queries, subscriptions, producers and consumers. They enter Go through exports_rows.go. */
#include "_cgo_export.h"
#include "guards.h"
#include "memcheck.h"
#include "rows.h"

#include <stdlib.h>

nx_status stream_open(nx_session *s, session_call call, uint32_t kind, size_t size, stream_source source, void **out, nx_error **err) {
  stream *t = object_new(kind, size, 0);
  if (!t) return error_constant(NX_ERR_MEMORY, err);
  const nx_status status = with_object(goOpenStream(call, t, source, err), &t, err);
  if (status != NX_OK) {
    free(t);
    return status;
  }
  defined_object(&t->layout);
  t->session = session_pin(s);
  if (kind == KIND_SUBSCRIPTION) pthread_mutex_init(&((nx_subscription *)t)->lock, nullptr);
  *out = t;
  return NX_OK;
}

void stream_close(stream *t) {
  goCloseStream(t->number);
  release(t->layout, KIND_LAYOUT);
  session_unpin(t->session);
  object_retire(t);
}

static int stream_fd(const void *p, uint32_t kind) { return !process_forked() && object_is(p, kind) ? ((const stream *)p)->fd : -1; }

#define OPEN(kind, text, parameters)                                                                            \
  if (out) *out = nullptr;                                                                                      \
  ENTER(s, KIND_SESSION, "the session");                                                                        \
  NEED(text);                                                                                                   \
  NEED(out);                                                                                                    \
  BEGIN(call);                                                                                                  \
  void *opened = nullptr;                                                                                       \
  TRY(stream_open(s, call, kind, sizeof **out, (stream_source){0, 0, domain, text, parameters}, &opened, err)); \
  *out = opened

/* ---- query ---- */

nx_status nx_query_open(nx_session *s, const char *domain, const char *statement, const char *parameters, int64_t timeout_ns,
                        nx_query **out, nx_error **err) {
  OPEN(KIND_QUERY, statement, parameters);
  return NX_OK;
}

nx_status nx_query_schema(const nx_query *q, struct ArrowSchema *out, nx_error **err) {
  if (out) out->release = nullptr;
  ENTER(q, KIND_QUERY, "the query");
  NEED(out);
  return layout_export(q->base.layout, out, err);
}

static nx_status take_rows(nx_query *q, session_call call, nx_batch **out, nx_error **err) {
  bundle *rows = nullptr;
  TRY(with_object(goNextRows(call, q->base.number, &rows, err), &rows, err));
  bundle_adopt(rows, q->base.layout);
  *out = batch_new(rows, 0);
  bundle_release(rows);
  return *out ? NX_OK : error_constant(NX_ERR_MEMORY, err);
}

nx_status nx_query_next(nx_query *q, int64_t timeout_ns, nx_batch **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(q, KIND_QUERY, "the query");
  NEED(out);
  BEGIN_ON(q->base.session, call);
  if (__atomic_load_n(&q->lost_rows, __ATOMIC_RELAXED)) return error_constant(NX_ERR_MEMORY, err);
  const nx_status status = take_rows(q, call, out, err);
  if (status == NX_ERR_MEMORY) __atomic_store_n(&q->lost_rows, 1, __ATOMIC_RELAXED);
  return status;
}

int32_t nx_query_columns(const nx_query *q) { return object_is(q, KIND_QUERY) ? q->base.layout->columns : 0; }

const char *nx_query_column_name(const nx_query *q, int32_t column) {
  return column >= 0 && column < nx_query_columns(q) ? q->base.layout->fields[column].name : nullptr;
}

nx_type nx_query_column_type(const nx_query *q, int32_t column) {
  return column >= 0 && column < nx_query_columns(q) ? q->base.layout->fields[column].type : 0;
}

nx_status nx_query_warnings(const nx_query *q, nx_result **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(q, KIND_QUERY, "the query");
  NEED(out);
  return with_object(goStreamWarnings(q->base.number, out, err), out, err);
}

int nx_query_fd(const nx_query *q) { return stream_fd(q, KIND_QUERY); }

void nx_query_release(nx_query *q) {
  if (object_drop(q, KIND_QUERY) && !process_forked()) stream_close(&q->base);
}

/* ---- subscription ---- */

nx_status nx_subscription_open(nx_session *s, const char *domain, const char *statement, int64_t timeout_ns, nx_subscription **out,
                               nx_error **err) {
  OPEN(KIND_SUBSCRIPTION, statement, nullptr);
  return NX_OK;
}

/* Takes the next run of the current bundle, or of a new one, without waiting. With merge, it takes all
 * remaining runs, which are adjacent rows of the same buffers. The caller holds u->lock. */
static nx_status take_run(nx_subscription *u, int merge, nx_batch **out, nx_error **err) {
  if (!u->current) {
    TRY(with_object(goTakeBundle(u->base.number, &u->current, err), &u->current, err));
    bundle_adopt(u->current, u->base.layout);
    u->next_run = 0;
  }
  if (!(*out = batch_new(u->current, u->next_run))) return error_constant(NX_ERR_MEMORY, err);
  if (merge) {
    u->next_run = u->current->run_count - 1;
    (*out)->rows = u->current->runs[u->next_run].end - (*out)->first;
    (*out)->key = nullptr;
  }
  if (++u->next_run == u->current->run_count) {
    if (u->next_run > 1) goBundleDrained(u->base.number);
    bundle_release(u->current);
    u->current = nullptr;
  }
  return NX_OK;
}

static nx_status await_batch(nx_subscription *u, session_call call, int merge, nx_batch **out, nx_error **err) {
  for (;;) {
    if (!object_is(u->base.session, KIND_SESSION)) return with_object(goSessionReleased(err), nullptr, err);
    pthread_mutex_lock(&u->lock);
    const nx_status status = take_run(u, merge, out, err);
    pthread_mutex_unlock(&u->lock);
    if (status != NX_TIMEOUT || call.timeout_ns == 0) return status;
    /* Another thread may take what this one was woken for, so the wait can repeat. */
    const int64_t began = process_monotonic_ns();
    TRY(with_object(goAwaitReady(call, u->base.number, err), nullptr, err));
    if (call.timeout_ns != NX_FOREVER) {
      const int64_t waited = process_monotonic_ns() - began;
      call.timeout_ns = waited < call.timeout_ns ? call.timeout_ns - waited : 0;
    }
  }
}

nx_status nx_subscription_next(nx_subscription *u, int64_t timeout_ns, nx_batch **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(u, KIND_SUBSCRIPTION, "the subscription");
  NEED(out);
  BEGIN_ON(u->base.session, call);
  return await_batch(u, call, 0, out, err);
}

nx_status nx_subscription_next_merged(nx_subscription *u, int64_t timeout_ns, nx_batch **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(u, KIND_SUBSCRIPTION, "the subscription");
  NEED(out);
  BEGIN_ON(u->base.session, call);
  return await_batch(u, call, 1, out, err);
}

nx_status nx_subscription_warnings(const nx_subscription *u, nx_result **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(u, KIND_SUBSCRIPTION, "the subscription");
  NEED(out);
  return with_object(goStreamWarnings(u->base.number, out, err), out, err);
}

int nx_subscription_fd(const nx_subscription *u) { return stream_fd(u, KIND_SUBSCRIPTION); }

void nx_subscription_release(nx_subscription *u) {
  if (!object_drop(u, KIND_SUBSCRIPTION) || process_forked()) return;
  bundle_release(u->current);
  pthread_mutex_destroy(&u->lock);
  stream_close(&u->base);
}

/* ---- producer ---- */

nx_status nx_producer_open(nx_session *s, const char *domain, const char *ingestor, int64_t timeout_ns, nx_producer **out, nx_error **err) {
  OPEN(KIND_PRODUCER, ingestor, nullptr);
  return NX_OK;
}

uint64_t nx_producer_generation(const nx_producer *p) { return object_is(p, KIND_PRODUCER) ? p->base.generation : 0; }

nx_status nx_producer_schema(const nx_producer *p, struct ArrowSchema *out, nx_error **err) {
  if (out) out->release = nullptr;
  ENTER(p, KIND_PRODUCER, "the producer");
  NEED(out);
  return layout_export(p->base.layout, out, err);
}

nx_status nx_producer_send(nx_producer *p, struct ArrowArray *rows, int64_t timeout_ns, uint64_t *id, nx_error **err) {
  ENTER(p, KIND_PRODUCER, "the producer");
  NEED(rows);
  BEGIN_ON(p->base.session, call);
  if (!rows->release) return error_argument(__func__, "rows", "is released", err);
  uint64_t number;
  TRY(with_numbers(goSend(call, p->base.number, rows, &number, err), &number, sizeof number, err));
  rows->release(rows); /* Go has copied the values */
  rows->release = nullptr;
  if (id) *id = number;
  return NX_OK;
}

nx_status nx_producer_send_json(nx_producer *p, const char *lines, size_t size, int64_t timeout_ns, uint64_t *id, nx_error **err) {
  ENTER(p, KIND_PRODUCER, "the producer");
  if (size > PTRDIFF_MAX) return error_argument(__func__, "size", "is larger than any array", err);
  if (size) NEED(lines);
  BEGIN_ON(p->base.session, call);
  uint64_t number;
  TRY(with_numbers(goSendJSON(call, p->base.number, lines, size, &number, err), &number, sizeof number, err));
  if (id) *id = number;
  return NX_OK;
}

nx_status nx_producer_next_outcome(nx_producer *p, int64_t timeout_ns, nx_outcome **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(p, KIND_PRODUCER, "the producer");
  NEED(out);
  BEGIN_ON(p->base.session, call);
  TRY(with_object(goNextOutcome(call, p->base.number, out, err), out, err));
  defined_object(&(*out)->error);
  return NX_OK;
}

int nx_producer_fd(const nx_producer *p) { return stream_fd(p, KIND_PRODUCER); }

void nx_producer_release(nx_producer *p) {
  if (object_drop(p, KIND_PRODUCER) && !process_forked()) stream_close(&p->base);
}

uint64_t nx_outcome_batch(const nx_outcome *o) { return object_is(o, KIND_OUTCOME) ? o->batch : 0; }
int32_t nx_outcome_kind(const nx_outcome *o) { return object_is(o, KIND_OUTCOME) ? o->kind : 0; }
const nx_error *nx_outcome_error(const nx_outcome *o) { return object_is(o, KIND_OUTCOME) ? o->error : nullptr; }

void nx_outcome_release(nx_outcome *o) {
  if (!object_drop(o, KIND_OUTCOME)) return;
  nx_error_release(o->error);
  object_retire(o);
}

/* ---- consumer ---- */

nx_status nx_consumer_open(nx_session *s, const char *domain, const char *emitter, int64_t timeout_ns, nx_consumer **out, nx_error **err) {
  OPEN(KIND_CONSUMER, emitter, nullptr);
  return NX_OK;
}

nx_status nx_consumer_next(nx_consumer *c, int64_t timeout_ns, nx_delivery **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(c, KIND_CONSUMER, "the consumer");
  NEED(out);
  BEGIN_ON(c->base.session, call);
  nx_delivery *d = nullptr;
  TRY(with_object(goNextDelivery(call, c->base.number, &d, err), &d, err));
  bundle_adopt(d->bundle, c->base.layout);
  d->session = session_pin(c->base.session);
  d->deadline_ns += process_monotonic_ns(); /* Go has stored the time that is left */
  d->batch = batch_new(d->bundle, 0);
  if (!d->batch) {
    nx_delivery_release(d);
    return error_constant(NX_ERR_MEMORY, err);
  }
  *out = d;
  return NX_OK;
}

int nx_consumer_fd(const nx_consumer *c) { return stream_fd(c, KIND_CONSUMER); }

void nx_consumer_release(nx_consumer *c) {
  if (object_drop(c, KIND_CONSUMER) && !process_forked()) stream_close(&c->base);
}

const nx_batch *nx_delivery_batch(const nx_delivery *d) { return object_is(d, KIND_DELIVERY) ? d->batch : nullptr; }
const char *nx_delivery_id(const nx_delivery *d) { return object_is(d, KIND_DELIVERY) ? d->id : ""; }
uint32_t nx_delivery_attempt(const nx_delivery *d) { return object_is(d, KIND_DELIVERY) ? d->attempt : 0; }
int64_t nx_delivery_time_ns(const nx_delivery *d) { return object_is(d, KIND_DELIVERY) ? d->time_ns : 0; }

int64_t nx_delivery_left_ns(const nx_delivery *d) {
  const int64_t left = object_is(d, KIND_DELIVERY) ? d->deadline_ns - process_monotonic_ns() : 0;
  return left > 0 ? left : 0;
}

nx_status nx_delivery_ack(nx_delivery *d, int64_t timeout_ns, nx_error **err) {
  ENTER(d, KIND_DELIVERY, "the delivery");
  BEGIN_ON(d->session, call);
  return with_object(goRespond(call, d->bundle->number, VERB_ACK, nullptr, err), nullptr, err);
}

nx_status nx_delivery_nack(nx_delivery *d, int64_t timeout_ns, nx_error **err) {
  ENTER(d, KIND_DELIVERY, "the delivery");
  BEGIN_ON(d->session, call);
  return with_object(goRespond(call, d->bundle->number, VERB_NACK, nullptr, err), nullptr, err);
}

nx_status nx_delivery_reject(nx_delivery *d, const char *reason, int64_t timeout_ns, nx_error **err) {
  ENTER(d, KIND_DELIVERY, "the delivery");
  NEED(reason);
  BEGIN_ON(d->session, call);
  return with_object(goRespond(call, d->bundle->number, VERB_REJECT, reason, err), nullptr, err);
}

void nx_delivery_release(nx_delivery *d) {
  if (!object_drop(d, KIND_DELIVERY)) return;
  nx_batch_release(d->batch);
  bundle_release(d->bundle);
  session_unpin(d->session);
  object_retire(d);
}
