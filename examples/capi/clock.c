/* SPDX-License-Identifier: Apache-2.0
 * Prints a domain's clock events until TICKS ticks have arrived or the domain is dropped.
 *
 *   clock DOMAIN [TICKS]
 */
#include <inttypes.h>
#include <nervix/nervix.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char **argv) {
  int64_t left = argc > 2 ? strtoll(argv[2], NULL, 10) : INT64_MAX;
  if (argc < 2 || left < 1) {
    fputs("usage: clock DOMAIN [TICKS]\n", stderr);
    return 2;
  }
  const char *settings[] = {"domain", argv[1], NULL};
  nx_session *session;
  nx_clock_event *event;
  nx_error *error;
  nx_status status = nx_session_open(settings, NX_FOREVER, &session, &error);
  if (status == NX_OK) status = nx_session_attach_clock(session, NULL, NX_FOREVER, &error);
  while (status == NX_OK && left > 0 && (status = nx_session_next_clock_event(session, NX_FOREVER, &event, &error)) == NX_OK) {
    nx_clock_tick tick;
    switch (nx_clock_event_kind(event)) {
    case NX_CLOCK_EVENT_TICK: /* ids skip when the program is slower than the clock */
      nx_clock_event_tick(event, &tick);
      printf("tick %" PRIu64 " at %" PRId64 "\n", tick.id, tick.boundary_ns);
      left--;
      break;
    case NX_CLOCK_EVENT_STATE:
      printf("generation %" PRIu64 " %s\n", nx_clock_event_generation(event),
             nx_clock_event_state(event) == NX_CLOCK_PACED ? "is paced" : "has no ticks");
      break;
    case NX_CLOCK_EVENT_INTERRUPTED: puts("connection lost; the library reconnects"); break;
    case NX_CLOCK_EVENT_REFUSED: puts(nx_clock_event_refusal(event, NULL)); break;
    case NX_CLOCK_EVENT_ENDED: left = 0; break;
    }
    fflush(stdout);
    nx_clock_event_release(event);
  }
  if (status < 0) fputs(nx_error_report(error), stderr);
  nx_error_release(error);
  nx_session_release(session);
  return status < 0;
}
