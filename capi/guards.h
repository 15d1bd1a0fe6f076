/* SPDX-License-Identifier: Apache-2.0
 * The checks with which the functions of nervix.h begin. */
#ifndef NERVIX_GUARDS_H
#define NERVIX_GUARDS_H

#include "objects.h"

/* A function with a status begins with ENTER, then states what it needs. Each of these returns from it on failure. */
#define TRY(step)                         \
  do {                                    \
    const nx_status status_ = (step);     \
    if (status_ != NX_OK) return status_; \
  } while (0)
#define ENTER(p, kind, name) TRY(enter_with(__func__, p, kind, name, err))
#define NEED(pointer)                                                          \
  do {                                                                         \
    if (!(pointer)) return error_argument(__func__, #pointer, "is NULL", err); \
  } while (0)
#define BEGIN_ON(session, call) \
  session_call call;            \
  TRY(begin(__func__, session, timeout_ns, &call, err))
#define BEGIN(call) BEGIN_ON(s, call)

static inline nx_status enter(nx_error **err) {
  if (err) *err = nullptr;
  const nx_status refusal = __atomic_load_n(&process_refusal, __ATOMIC_RELAXED);
  return refusal == NX_OK ? NX_OK : error_constant(refusal, err);
}

static inline nx_status enter_with(const char *function, const void *p, uint32_t kind, const char *name, nx_error **err) {
  TRY(enter(err));
  if (object_is(p, kind)) return NX_OK;
  return error_argument(function, name,
                        !p                            ? "is NULL"
                        : object_is(p, KIND_RELEASED) ? "is released"
                                                      : "is an object of another class",
                        err);
}

static inline nx_status check_timeout(const char *function, int64_t timeout_ns, nx_error **err) {
  return timeout_ns >= NX_FOREVER ? NX_OK : error_argument(function, "timeout_ns", "is negative and not NX_FOREVER", err);
}

static inline nx_status begin(const char *function, const nx_session *s, int64_t timeout_ns, session_call *call, nx_error **err) {
  *call = (session_call){s->number, __atomic_load_n(&s->interrupts, __ATOMIC_ACQUIRE), timeout_ns};
  TRY(check_timeout(function, timeout_ns, err));
  return call->interrupts & 1 && object_is(s, KIND_SESSION) ? NX_INTERRUPTED : NX_OK; /* streams outlive their session */
}

static inline void release(void *p, uint32_t kind) {
  if (object_drop(p, kind)) object_retire(p);
}

#endif
