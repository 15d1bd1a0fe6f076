/* SPDX-License-Identifier: Apache-2.0
 * Follows several clocks in one epoll loop, until Ctrl-C, SIGTERM, or the end of all of them: loop DOMAIN... */
#define _POSIX_C_SOURCE 200809L
#include <inttypes.h>
#include <nervix/nervix.h>
#include <signal.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>

int main(int argc, char **argv) {
  if (argc < 2) {
    fputs("usage: loop DOMAIN...\n", stderr);
    return 2;
  }
  nx_session *session;
  nx_error *error;
  nx_status status = nx_session_open(NULL, NX_FOREVER, &session, &error);
  for (int i = 1; i < argc && status == NX_OK; i++) status = nx_session_attach_clock(session, argv[i], NX_FOREVER, &error);

  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGINT);
  sigaddset(&stop, SIGTERM);
  sigprocmask(SIG_BLOCK, &stop, NULL);
  const int loop = epoll_create1(EPOLL_CLOEXEC), signals = signalfd(-1, &stop, SFD_CLOEXEC), clocks = nx_session_clock_fd(session);
  if (status == NX_OK && (epoll_ctl(loop, EPOLL_CTL_ADD, signals, &(struct epoll_event){EPOLLIN, {.fd = signals}}) ||
                          epoll_ctl(loop, EPOLL_CTL_ADD, clocks, &(struct epoll_event){EPOLLIN, {.fd = clocks}}))) {
    perror("epoll");
    nx_session_release(session);
    return 1;
  }

  for (int followed = argc - 1; status >= 0 && followed > 0;) {
    struct epoll_event ready;
    if (epoll_wait(loop, &ready, 1, -1) != 1) continue; /* EINTR */
    if (ready.data.fd == signals) break;
    nx_clock_event *event; /* one per iteration: the descriptor stays readable while there are more */
    if ((status = nx_session_next_clock_event(session, 0, &event, &error)) != NX_OK) continue;
    nx_clock_tick tick;
    if (nx_clock_event_tick(event, &tick)) printf("%s: tick %" PRIu64 "\n", nx_clock_event_domain(event), tick.id);
    if (nx_clock_event_kind(event) == NX_CLOCK_EVENT_ENDED) followed--;
    fflush(stdout);
    nx_clock_event_release(event);
  }
  if (status < 0) fputs(nx_error_report(error), stderr);
  nx_error_release(error);
  nx_session_release(session);
  return status < 0;
}
