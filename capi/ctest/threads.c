/* SPDX-License-Identifier: Apache-2.0
 * 64 threads on one session: statements, shared objects, interrupts, and releases in any order. */
#include "check.h"

#include <pthread.h>

enum { THREADS = 64 };
static nx_session *s;
static pthread_barrier_t together;
static nx_clock_event *shared;

static void *work(void *number) {
  char text[32];
  nx_result *r;
  nx_clock_event *e, *none;
  snprintf(text, sizeof text, "USE missing_%d_", (int)(intptr_t)number);
  for (int i = 0; i < 4; i++)
    FAILS(nx_session_execute(s, NULL, text, NULL, PATIENCE, NULL, &err), NX_ERR_REFUSED, "domain.unknown", text + 3);
  OK(nx_session_execute(s, NULL, "LIST DOMAINS", NULL, PATIENCE, &r, &err));
  OK(nx_session_next_clock_event(s, PATIENCE, &e, &err));
  nx_domain_clock *k = clock_of(s, NULL);
  for (int i = 0; i < 1000; i++) nx_clock_event_release(nx_clock_event_retain(shared));

  pthread_barrier_wait(&together);
  NOTHING(nx_session_wait_logical(s, NULL, 1, INT64_MAX, NX_FOREVER, &err), NX_INTERRUPTED);
  NOTHING(nx_session_next_clock_event(s, 0, &none, &err), NX_INTERRUPTED);
  pthread_barrier_wait(&together); /* main releases the session meanwhile */

  int64_t logical;
  SAME(nx_clock_event_domain(shared), "plant");
  nx_clock_event_release(shared);
  nx_domain_clock_release(nx_domain_clock_retain(k));
  OK(nx_domain_clock_logical_at(k, 0, &logical, &err));
  CHECK(strstr(nx_result_text(r), "plant"));
  for (intptr_t i = (intptr_t)number; i < (intptr_t)number + 3; i++) {
    if (i % 3 == 0) nx_result_release(r);
    if (i % 3 == 1) nx_clock_event_release(e);
    if (i % 3 == 2) nx_domain_clock_release(k);
  }
  return NULL;
}

/* Releasing a session under a call is misuse; the call still has to end, whether it had begun or not. */
static void *outlive(void *session) {
  nx_clock_event *e;
  const nx_status status = nx_session_next_clock_event(session, NX_FOREVER, &e, &err);
  if (status == NX_ERR_ARGUMENT) FAILS(status, NX_ERR_ARGUMENT, "argument.invalid", "released");
  else FAILS(status, NX_ERR_ENDED, "session.closed", "");
  return NULL;
}

int main(void) {
  pthread_t threads[THREADS];
  s = open_plant();
  for (int i = 0; i < 200; i++) { /* an interrupt that is over ends no later call */
    nx_session_interrupt(s, 1);
    nx_session_interrupt(s, 0);
    NOTHING(nx_session_wait_logical(s, NULL, 1, INT64_MAX, MILLISECOND / 10, &err), NX_TIMEOUT);
  }
  shared = next_event(s);
  pthread_barrier_init(&together, NULL, THREADS + 1);
  for (intptr_t i = 0; i < THREADS; i++)
    CHECK(nx_clock_event_retain(shared) == shared && !pthread_create(&threads[i], NULL, work, (void *)i));
  nx_clock_event_release(shared);
  pthread_barrier_wait(&together);
  for (int i = 0; i < 3; i++) nx_clock_event_release(next_event(s));
  nx_session_interrupt(s, 1);
  pthread_barrier_wait(&together);
  nx_session_release(s);
  for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
  CHECK(nx_clock_event_kind(shared) == 0);

  s = open_with(SETTINGS("domain", "plant"));
  CHECK(!pthread_create(threads, NULL, outlive, s));
  RUN(s, "STOP");
  nx_session_release(s);
  return pthread_join(threads[0], NULL);
}
