/* SPDX-License-Identifier: Apache-2.0
 * A followed clock of a real node over STOP, START, kill -9, a restart, and its removal. With lockstep.c every kind of event is read.
 * req: C-112, C-103, C-104, C-108, X-192, X-195
 */
#include "check.h"

#define HOUR (3600 * NX_SECOND)
#define ORIGIN (-365 * 24 * HOUR)

static uint64_t generation = 1, last_tick;
static int32_t state = NX_CLOCK_PACED;

/* Takes one event, holds it to the order that is promised, and gives its kind. */
static int32_t step(nx_session *s) {
  nx_clock_event *e = next_event(s);
  const int32_t kind = nx_clock_event_kind(e);
  nx_clock_tick tick, newest;
  SAME(nx_clock_event_domain(e), "plant");
  if (nx_clock_event_tick(e, &tick)) {
    CHECK(state == NX_CLOCK_PACED && tick.generation == generation && tick.id > last_tick);
    CHECK(tick.boundary_ns == ORIGIN + (int64_t)(tick.id - 1) * HOUR && tick.authority_utc_ns <= now_ns(CLOCK_REALTIME));
    last_tick = tick.id;
    nx_domain_clock *k = clock_of(s, NULL);
    CHECK(nx_domain_clock_generation(k) >= generation && (!nx_domain_clock_tick(k, &newest) || newest.id >= tick.id));
    nx_domain_clock_release(k);
  } else {
    if (kind == NX_CLOCK_EVENT_STATE) generation = nx_clock_event_generation(e);
    state = nx_clock_event_state(e);
    last_tick = 0;
  }
  nx_clock_event_release(e);
  return kind;
}

static int32_t after_ticks(nx_session *s) {
  int32_t kind;
  while ((kind = step(s)) == NX_CLOCK_EVENT_TICK) continue;
  return kind;
}

/* The library may reach a node once more while that stops, and be refused or interrupted again. */
static void stop_node(nx_session *s) {
  node("stop");
  CHECK(step(s) == NX_CLOCK_EVENT_INTERRUPTED);
}

/* Only states of one generation may come before it ticks: the clock can be uninstalled until it has an authority. */
static void begins_to_tick(nx_session *s, uint64_t wanted) {
  do {
    CHECK(step(s) == NX_CLOCK_EVENT_STATE && generation == wanted);
  } while (state != NX_CLOCK_PACED);
  int32_t kind;
  while ((kind = step(s)) == NX_CLOCK_EVENT_STATE) CHECK(generation == wanted);
  CHECK(kind == NX_CLOCK_EVENT_TICK);
}

static void running(nx_session *s) {
  FAILS(nx_session_attach_clock(s, "PLANT", PATIENCE, &err), NX_ERR_REFUSED, "session.clock_attached", "plant");
  FAILS(nx_session_attach_clock(s, "nowhere", PATIENCE, &err), NX_ERR_REFUSED, "session.domain_unknown", "nowhere");
  CHECK(step(s) == NX_CLOCK_EVENT_TICK);
  nx_domain_clock *k = clock_of(s, NULL);
  nx_clock_mapping m;
  nx_clock_tick tick;
  int64_t by_tick, before, after;
  CHECK(nx_domain_clock_mapping(k, &m) && m.logical_start_ns == ORIGIN && m.time_rate == 180000 && m.period_ns == HOUR &&
        m.skew_ns == HOUR / 6);
  OK(nx_domain_clock_logical_by_tick(k, &by_tick, &err));
  OK(nx_domain_clock_logical_at(k, now_ns(CLOCK_REALTIME), &before, &err));
  CHECK(nx_domain_clock_tick(k, &tick) && tick.node_logical_ns < by_tick && by_tick <= before);
  OK(nx_session_wait_logical(s, NULL, 1, ORIGIN, 0, &err)); /* a target that has passed */
  NOTHING(nx_session_wait_logical(s, NULL, 1, INT64_MAX, MILLISECOND, &err), NX_TIMEOUT);
  OK(nx_session_wait_logical(s, NULL, 1, before + 5 * HOUR, NX_FOREVER, &err));
  OK(nx_domain_clock_logical_at(k, now_ns(CLOCK_REALTIME), &after, &err));
  CHECK(after >= before + 5 * HOUR);
  nx_domain_clock_release(k);
}

static void stopped_and_started(nx_session *s) {
  RUN(s, "STOP");
  CHECK(after_ticks(s) == NX_CLOCK_EVENT_STATE && state == NX_CLOCK_STOPPED && !readable(s, 0));
  nx_domain_clock *k = clock_of(s, NULL);
  int64_t n = 7;
  uint8_t admitted = 7;
  FAILS(nx_domain_clock_logical_at(k, 0, &n, &err), NX_ERR_CLOCK, "domain.stopped", "plant");
  FAILS(nx_domain_clock_wait_ns(k, 0, 0, &n, &err), NX_ERR_CLOCK, "domain.stopped", "START");
  FAILS(nx_domain_clock_logical_by_tick(k, &n, &err), NX_ERR_CLOCK, "domain.stopped", "");
  FAILS(nx_domain_clock_admits(k, 0, &n, 1, &admitted, &err), NX_ERR_CLOCK, "domain.stopped", "");
  FAILS(nx_session_wait_logical(s, NULL, 1, INT64_MAX, NX_FOREVER, &err), NX_ERR_CLOCK, "domain.stopped", "");
  CHECK(n == 7 && admitted == 7);
  RUN(s, "START AT '1969-01-01T00:00:00Z' TIME RATE 180000");
  begins_to_tick(s, 2);
  CHECK(nx_domain_clock_state(k) == NX_CLOCK_STOPPED); /* a clock does not change */
  nx_domain_clock_release(k);
  FAILS(nx_session_wait_logical(s, NULL, 1, 0, NX_FOREVER, &err), NX_ERR_STALE, "clock.stale_generation", "generation 2");
}

static void killed_and_restarted(nx_session *s) {
  nx_clock_event *e;
  nx_clock_tick tick;
  node("kill");
  CHECK(after_ticks(s) == NX_CLOCK_EVENT_INTERRUPTED);
  nx_domain_clock *k = clock_of(s, NULL);
  CHECK(nx_domain_clock_interrupted(k) && nx_domain_clock_state(k) == NX_CLOCK_PACED && !nx_domain_clock_tick(k, &tick));
  nx_domain_clock_release(k);
  NOTHING(nx_session_next_clock_event(s, 300 * MILLISECOND, &e, &err), NX_TIMEOUT); /* failed reconnects are no failure of it */
  node("unseen USE plant;STOP;START;STOP;START;STOP;START AT '1969-01-01T00:00:00Z' TIME RATE 180000");
  node("start");
  begins_to_tick(s, 5);
}

static void detached_and_removed(nx_session *s) {
  nx_domain_clock *k;
  CHECK(readable(s, PATIENCE));
  RUN(s, "detach domain clock;");
  CHECK(!readable(s, 50 * MILLISECOND));
  FAILS(nx_session_domain_clock(s, NULL, &k, &err), NX_ERR_REFUSED, "session.clock_not_attached", "nx_session_attach_clock");
  RUN(s, "STOP");
  RUN(s, "ATTACH DOMAIN CLOCK");
  stop_node(s);
  node("unseen DROP DOMAIN plant");
  node("start");
  while (step(s) != NX_CLOCK_EVENT_ENDED) CHECK(state != NX_CLOCK_PACED);
  CHECK(!readable(s, 0));
  FAILS(nx_session_wait_logical(s, NULL, 5, 0, 0, &err), NX_ERR_REFUSED, "session.clock_not_attached", "");
}

static void locked_out(nx_session *s) {
  nx_clock_event *e;
  RUN(s, "CREATE DOMAIN plant");
  OK(nx_session_attach_clock(s, NULL, PATIENCE, &err));
  RUN(s, "ALTER USER admin WITH PASSWORD 'hunter2'");
  stop_node(s);
  node("start");
  FAILS(nx_session_next_clock_event(s, PATIENCE, &e, &err), NX_ERR_AUTHENTICATION, "session.unauthenticated", "");
  CHECK(readable(s, 0));
  FAILS(nx_session_next_clock_event(s, 0, &e, &err), NX_ERR_AUTHENTICATION, "session.unauthenticated", "");
}

int main(void) {
  nx_session *s = open_plant();
  running(s);
  stopped_and_started(s);
  killed_and_restarted(s);
  detached_and_removed(s);
  locked_out(s);
  nx_session_release(s);
  return 0;
}
