/* SPDX-License-Identifier: Apache-2.0
 * The functions of nervix.h for errors, sessions and clocks. Argument checks and accessors stay in C; the rest enters Go
 * through exports.go. */
#include "_cgo_export.h"
#include "guards.h"
#include "memcheck.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/eventfd.h>

const char *nx_version(void) { return NX_VERSION; }

/* ---- results and errors ---- */

#define NAME(status) \
  case status: return #status

const char *nx_status_name(nx_status status) {
  switch (status) {
    NAME(NX_OK);
    NAME(NX_TIMEOUT);
    NAME(NX_INTERRUPTED);
    NAME(NX_DONE);
    NAME(NX_NULL);
    NAME(NX_ERR_ARGUMENT);
    NAME(NX_ERR_MEMORY);
    NAME(NX_ERR_FORKED);
    NAME(NX_ERR_INTERNAL);
    NAME(NX_ERR_CONNECT);
    NAME(NX_ERR_TLS);
    NAME(NX_ERR_AUTHENTICATION);
    NAME(NX_ERR_PROTOCOL);
    NAME(NX_ERR_REFUSED);
    NAME(NX_ERR_UNCERTAIN);
    NAME(NX_ERR_ENDED);
    NAME(NX_ERR_STALE);
    NAME(NX_ERR_CLOCK);
    NAME(NX_ERR_SCHEMA);
    NAME(NX_ERR_TYPE);
    NAME(NX_ERR_RANGE);
  }
  return "unknown status";
}

nx_status nx_error_status(const nx_error *e) { return object_is(e, KIND_ERROR) ? e->status : 0; }
const char *nx_error_code(const nx_error *e) { return object_is(e, KIND_ERROR) ? e->code : ""; }
const char *nx_error_message(const nx_error *e) { return object_is(e, KIND_ERROR) ? e->message : ""; }
const char *nx_error_report(const nx_error *e) { return object_is(e, KIND_ERROR) ? e->report : ""; }
const char *nx_error_reference(const nx_error *e) { return object_is(e, KIND_ERROR) ? e->reference : nullptr; }
const char *nx_error_sqlstate(const nx_error *e) { return object_is(e, KIND_ERROR) ? e->sqlstate : ""; }
int nx_error_retryable(const nx_error *e) { return object_is(e, KIND_ERROR) && e->retryable; }

void nx_error_release(nx_error *e) {
  if (object_is(e, KIND_ERROR) && e->head.texts) release(e, KIND_ERROR); /* constants have no block of texts, and stay */
}

/* ---- session ---- */

nx_status nx_session_open(const char *const *settings, int64_t timeout_ns, nx_session **out, nx_error **err) {
  if (out) *out = nullptr;
  TRY(enter(err));
  NEED(out);
  TRY(check_timeout(__func__, timeout_ns, err));
  size_t count = 0;
  while (settings && settings[count]) count++;
  nx_session *s = object_new(KIND_SESSION, sizeof *s, 0);
  if (!s) return error_constant(NX_ERR_MEMORY, err);
  s->pins = 1;
  process_start_runtime();
  const nx_status status = with_object(goOpen(s, (text_argument *)settings, count, timeout_ns, err), &s, err);
  if (status == NX_OK) *out = s;
  else free(s);
  return status;
}

/* Runs in signal handlers: atomics and one write. A forked child shares the eventfd with its parent, and must leave it alone. */
void nx_session_interrupt(nx_session *s, int on) {
  if (process_forked() || !object_is(s, KIND_SESSION)) return;
  uint32_t seen = __atomic_load_n(&s->interrupts, __ATOMIC_RELAXED);
  do {
    if ((seen & 1) == (on != 0)) return;
  } while (!__atomic_compare_exchange_n(&s->interrupts, &seen, seen + 1, 0, __ATOMIC_SEQ_CST, __ATOMIC_RELAXED));
  if (!on) return;
  const int host_errno = errno;
  /* The interrupted thread may release the session at once, and the number of the descriptor may then be another file's. */
  __atomic_add_fetch(&s->interrupting, 1, __ATOMIC_SEQ_CST);
  if (__atomic_load_n(&s->head.kind, __ATOMIC_SEQ_CST) == KIND_SESSION) eventfd_write(s->wake_fd, 1);
  __atomic_sub_fetch(&s->interrupting, 1, __ATOMIC_SEQ_CST);
  errno = host_errno;
}

void nx_session_release(nx_session *s) {
  if (!object_drop(s, KIND_SESSION) || process_forked()) return;
  while (__atomic_load_n(&s->interrupting, __ATOMIC_SEQ_CST)) sched_yield();
  goClose(s->number);
  session_unpin(s);
}

nx_status nx_session_execute(nx_session *s, const char *domain, const char *statement, const char *reference, int64_t timeout_ns,
                             nx_result **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(s, KIND_SESSION, "the session");
  NEED(statement);
  BEGIN(call);
  return with_object(goExecute(call, domain, statement, reference, nullptr, out, err), out, err);
}

nx_status nx_session_execute_with(nx_session *s, const char *domain, const char *statement, const char *parameters, int64_t timeout_ns,
                                  nx_result **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(s, KIND_SESSION, "the session");
  NEED(statement);
  BEGIN(call);
  return with_object(goExecute(call, domain, statement, nullptr, parameters, out, err), out, err);
}

nx_status nx_session_take_notice(nx_session *s, nx_result **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(s, KIND_SESSION, "the session");
  NEED(out);
  return with_object(goTakeNotice(s->number, out, err), out, err);
}

const char *nx_result_text(const nx_result *r) { return object_is(r, KIND_RESULT) ? r->text : ""; }
const char *nx_result_json(const nx_result *r) { return object_is(r, KIND_RESULT) ? r->json : nullptr; }
const char *nx_result_warnings(const nx_result *r) { return object_is(r, KIND_RESULT) ? r->warnings : nullptr; }
int nx_result_already_existed(const nx_result *r) { return object_is(r, KIND_RESULT) && r->already_existed; }
int64_t nx_result_affected(const nx_result *r) { return object_is(r, KIND_RESULT) ? r->affected : 0; }
void nx_result_release(nx_result *r) { release(r, KIND_RESULT); }

/* ---- domain clocks ---- */

nx_status nx_session_attach_clock(nx_session *s, const char *domain, int64_t timeout_ns, nx_error **err) {
  ENTER(s, KIND_SESSION, "the session");
  BEGIN(call);
  return with_object(goAttachClock(call, domain, err), nullptr, err);
}

nx_status nx_session_detach_clock(nx_session *s, const char *domain, int64_t timeout_ns, nx_error **err) {
  ENTER(s, KIND_SESSION, "the session");
  BEGIN(call);
  return with_object(goDetachClock(call, domain, err), nullptr, err);
}

nx_status nx_session_next_clock_event(nx_session *s, int64_t timeout_ns, nx_clock_event **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(s, KIND_SESSION, "the session");
  NEED(out);
  BEGIN(call);
  if (timeout_ns == 0 && !__atomic_load_n(&s->clock_news, __ATOMIC_ACQUIRE)) return NX_TIMEOUT;
  return with_object(goNextClockEvent(call, out, err), out, err);
}

int nx_session_clock_fd(const nx_session *s) { return !process_forked() && object_is(s, KIND_SESSION) ? s->clock_fd : -1; }

static int view_mapping(const clock_view *view, nx_clock_mapping *out) {
  if (view->state != NX_CLOCK_PACED || !out) return 0;
  *out = view->mapping;
  return 1;
}

static int view_tick(const clock_view *view, nx_clock_tick *out) {
  if (!view->tick.id || !out) return 0;
  *out = view->tick;
  return 1;
}

int32_t nx_clock_event_kind(const nx_clock_event *e) { return object_is(e, KIND_EVENT) ? e->kind : 0; }
const char *nx_clock_event_domain(const nx_clock_event *e) { return object_is(e, KIND_EVENT) ? e->view.domain : ""; }
uint64_t nx_clock_event_generation(const nx_clock_event *e) { return object_is(e, KIND_EVENT) ? e->view.generation : 0; }
int32_t nx_clock_event_state(const nx_clock_event *e) { return object_is(e, KIND_EVENT) ? e->view.state : 0; }
int nx_clock_event_mapping(const nx_clock_event *e, nx_clock_mapping *out) {
  return object_is(e, KIND_EVENT) && view_mapping(&e->view, out);
}
int nx_clock_event_tick(const nx_clock_event *e, nx_clock_tick *out) { return object_is(e, KIND_EVENT) && view_tick(&e->view, out); }

const char *nx_clock_event_refusal(const nx_clock_event *e, int64_t *retry_ns) {
  if (!object_is(e, KIND_EVENT) || e->kind != NX_CLOCK_EVENT_REFUSED) return nullptr;
  if (retry_ns) *retry_ns = e->retry_ns;
  return e->refusal;
}

int32_t nx_clock_event_end_reason(const nx_clock_event *e) { return object_is(e, KIND_EVENT) ? e->end_reason : 0; }
nx_clock_event *nx_clock_event_retain(const nx_clock_event *e) { return object_retain(e, KIND_EVENT); }
void nx_clock_event_release(nx_clock_event *e) { release(e, KIND_EVENT); }

nx_status nx_session_domain_clock(nx_session *s, const char *domain, nx_domain_clock **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(s, KIND_SESSION, "the session");
  NEED(out);
  return with_object(goDomainClock(s->number, domain, out, err), out, err);
}

const char *nx_domain_clock_domain(const nx_domain_clock *k) { return object_is(k, KIND_CLOCK) ? k->view.domain : ""; }
uint64_t nx_domain_clock_generation(const nx_domain_clock *k) { return object_is(k, KIND_CLOCK) ? k->view.generation : 0; }
int32_t nx_domain_clock_state(const nx_domain_clock *k) { return object_is(k, KIND_CLOCK) ? k->view.state : 0; }
int nx_domain_clock_interrupted(const nx_domain_clock *k) { return object_is(k, KIND_CLOCK) && k->interrupted; }
int nx_domain_clock_mapping(const nx_domain_clock *k, nx_clock_mapping *out) {
  return object_is(k, KIND_CLOCK) && view_mapping(&k->view, out);
}
int nx_domain_clock_tick(const nx_domain_clock *k, nx_clock_tick *out) { return object_is(k, KIND_CLOCK) && view_tick(&k->view, out); }

nx_status nx_domain_clock_logical_at(const nx_domain_clock *k, int64_t utc_ns, int64_t *logical_ns, nx_error **err) {
  ENTER(k, KIND_CLOCK, "the clock");
  NEED(logical_ns);
  return with_numbers(goLogicalAt((nx_domain_clock *)k, utc_ns, logical_ns, err), logical_ns, sizeof *logical_ns, err);
}

nx_status nx_domain_clock_wait_ns(const nx_domain_clock *k, int64_t utc_ns, int64_t target_logical_ns, int64_t *wait_ns, nx_error **err) {
  ENTER(k, KIND_CLOCK, "the clock");
  NEED(wait_ns);
  return with_numbers(goWaitNS((nx_domain_clock *)k, utc_ns, target_logical_ns, wait_ns, err), wait_ns, sizeof *wait_ns, err);
}

nx_status nx_domain_clock_admits(const nx_domain_clock *k, int64_t utc_ns, const int64_t *events_ns, size_t count, uint8_t *admitted,
                                 nx_error **err) {
  ENTER(k, KIND_CLOCK, "the clock");
  if (count > PTRDIFF_MAX / sizeof *events_ns) return error_argument(__func__, "count", "is larger than any array", err);
  if (count) {
    NEED(events_ns);
    NEED(admitted);
  }
  return with_numbers(goAdmits((nx_domain_clock *)k, utc_ns, (int64_t *)events_ns, count, admitted, err), admitted, count, err);
}

nx_status nx_domain_clock_logical_by_tick(const nx_domain_clock *k, int64_t *logical_ns, nx_error **err) {
  ENTER(k, KIND_CLOCK, "the clock");
  NEED(logical_ns);
  return with_numbers(goLogicalByTick((nx_domain_clock *)k, process_monotonic_ns() - k->tick_arrived_ns, logical_ns, err), logical_ns,
                      sizeof *logical_ns, err);
}

nx_domain_clock *nx_domain_clock_retain(const nx_domain_clock *k) { return object_retain(k, KIND_CLOCK); }
void nx_domain_clock_release(nx_domain_clock *k) { release(k, KIND_CLOCK); }

nx_status nx_session_wait_logical(nx_session *s, const char *domain, uint64_t generation, int64_t target_logical_ns, int64_t timeout_ns,
                                  nx_error **err) {
  ENTER(s, KIND_SESSION, "the session");
  BEGIN(call);
  return with_object(goWaitLogical(call, domain, generation, target_logical_ns, err), nullptr, err);
}
