/* SPDX-License-Identifier: Apache-2.0
 * The structures behind the handles of nervix.h, and what the C and Go halves of the library share. */
#ifndef NERVIX_OBJECTS_H
#define NERVIX_OBJECTS_H

/* The link nervix.h in this folder makes the Go build cache notice a change of this header. */
#include "../include/nervix/nervix.h"

/* Unlikely numbers, so that a pointer to something else is seldom taken for an object. */
enum {
  KIND_RELEASED = 0x4e580a00,
  KIND_ERROR,
  KIND_SESSION,
  KIND_RESULT,
  KIND_EVENT,
  KIND_CLOCK,
  KIND_LAYOUT,
  KIND_BUNDLE,
  KIND_BATCH,
  KIND_SUBSCRIPTION,
  KIND_PRODUCER,
  KIND_OUTCOME,
  KIND_CONSUMER,
  KIND_DELIVERY,
  KIND_QUERY,
  KIND_STATEMENT,
  KIND_TRANSACTION,
  KIND_APPENDER,
  KIND_EXPORT,
  KIND_PENDING
};

/* The beginning of every object. */
typedef struct object {
  uint32_t kind;       /* atomic */
  uint32_t references; /* atomic */
  char *texts;         /* one block for all its texts; NULL in errors that are constants */
  size_t size, texts_size;
} object;

struct nx_error {
  object head;
  nx_status status;
  int retryable;
  const char *code, *message, *report, *reference, *sqlstate;
};

struct nx_session {
  object head;
  uint64_t number;       /* in the table of Go */
  uint32_t interrupts;   /* atomic: counts changes; odd means interrupted */
  uint32_t interrupting; /* atomic: calls that may be about to write to wake_fd */
  uint32_t clock_news;   /* atomic: 1 while clock_fd is readable */
  uint32_t pins;         /* atomic: 1 for the handle, and 1 for each object whose calls read interrupts */
  int wake_fd, clock_fd; /* eventfds, which Go opens and closes */
};

struct nx_result {
  object head;
  const char *text, *json, *warnings;
  int already_existed;
  int64_t affected;
};

/* What events and clocks have in common. A tick with the id 0 is none. */
typedef struct clock_view {
  const char *domain;
  uint64_t generation;
  int32_t state;
  nx_clock_mapping mapping;
  nx_clock_tick tick;
} clock_view;

struct nx_clock_event {
  object head;
  clock_view view;
  int32_t kind, end_reason;
  const char *refusal;
  int64_t retry_ns;
};

struct nx_domain_clock {
  object head;
  clock_view view;
  int interrupted;
  int64_t tick_arrived_ns; /* by process_monotonic_ns */
};

/* What a call with a timeout takes into Go. */
typedef struct session_call {
  uint64_t number;
  uint32_t interrupts; /* when it began */
  int64_t timeout_ns;
} session_call;

typedef const char *text_argument; /* Go cannot spell const in the parameters of an export */

static inline int object_is(const void *p, uint32_t kind) {
  return p && __atomic_load_n(&((const object *)p)->kind, __ATOMIC_ACQUIRE) == kind;
}

/* A zeroed object with one reference and room for texts; NULL without memory. */
void *object_new(uint32_t kind, size_t size, size_t texts);
/* p with one more reference; NULL if it is no live object of the kind. */
void *object_retain(const void *p, uint32_t kind);
/* Gives up a reference. 1: it was the last, the object counts as released, and the caller has to retire it. */
int object_drop(void *p, uint32_t kind);
/* Frees the texts at once, and the structure when 1,024 others have followed it. */
void object_retire(void *p);

/* A pin keeps the structure of a session allocated, even after nx_session_release. */
nx_session *session_pin(nx_session *s);
void session_unpin(nx_session *s);

/* ThreadSanitizer sees malloc, free and the host's reads, but not the library's atomics and Go locks that order them.
 * These tell it that what precedes a release happens before what follows an acquire. */
void sanitizer_release(void *p);
void sanitizer_acquire(void *p);

/* Atomic: NX_OK, or what every call answers from here on, NX_ERR_FORKED or NX_ERR_INTERNAL. */
extern nx_status process_refusal;
static inline int process_forked(void) { return __atomic_load_n(&process_refusal, __ATOMIC_RELAXED) == NX_ERR_FORKED; }
/* Starts the Go runtime unless it has started. It does not wait, because a call into Go does. */
void process_start_runtime(void);
/* Go calls it when its packages are initialised. */
void process_runtime_ready(void);
int64_t process_monotonic_ns(void);
int64_t process_utc_ns(void);

/* Both set *err, unless err is NULL, and return the status. The first allocates nothing: it is for NX_ERR_FORKED, NX_ERR_INTERNAL and
 * NX_ERR_MEMORY. */
nx_status error_constant(nx_status status, nx_error **err);
nx_status error_argument(const char *function, const char *argument, const char *defect, nx_error **err);

/* A kind of error that C finds in a value. */
typedef struct problem {
  nx_status status;
  const char *code, *sqlstate, *hint;
} problem;
extern const problem problem_type, problem_range, problem_null, problem_shape, problem_withheld;
/* Like error_argument, with a message in the style of printf. */
[[gnu::cold, gnu::format(printf, 3, 4)]] nx_status error_new(const problem *kind, nx_error **err, const char *format, ...);

#endif
