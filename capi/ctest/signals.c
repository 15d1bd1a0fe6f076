/* SPDX-License-Identifier: Apache-2.0
 * The host's signals stay the host's. */
#include "check.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/time.h>
#include <sys/wait.h>

static nx_session *s;
static volatile sig_atomic_t samples;

static void sample(int number) { samples += number == SIGPROF; }

static void interrupt(int number) {
  const int before = errno;
  nx_session_interrupt(s, number == SIGALRM);
  if (errno != before) _exit(3);
}

static void handle(int number, void (*handler)(int)) {
  CHECK(!sigaction(number, &(struct sigaction){.sa_handler = handler, .sa_flags = SA_ONSTACK | SA_RESTART}, NULL));
}

/* Were it not blocked in a thread of the library, SIGTERM would end the process. */
static void blocked_after_loading(void) {
  sigset_t set;
  int got;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &set, NULL);
  kill(getpid(), SIGTERM);
  RUN(s, "LIST DOMAINS");
  CHECK(!sigwait(&set, &got) && got == SIGTERM);
}

int main(void) {
  nx_clock_event *e;
  for (int fd = 3; fd < 1024; fd++) fcntl(fd, F_SETFD, FD_CLOEXEC); /* what this process inherited is not the library's */
  s = open_with(DEFAULTS);
  blocked_after_loading();

  handle(SIGPROF, sample);
  setitimer(ITIMER_PROF, &(struct itimerval){{0, 1000}, {0, 1000}}, NULL);
  while (samples < 30) RUN(s, "LIST DOMAINS");
  handle(SIGALRM, interrupt);
  for (int i = 0; i < 5; i++) {
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 0}, {0, 20000}}, NULL);
    NOTHING(nx_session_next_clock_event(s, NX_FOREVER, &e, &err), NX_INTERRUPTED);
    NOTHING(nx_session_execute(s, NULL, "CREATE DOMAIN once", NULL, NX_FOREVER, NULL, &err), NX_INTERRUPTED);
    nx_session_interrupt(s, 0);
  }
  setitimer(ITIMER_PROF, &(struct itimerval){{0, 0}, {0, 0}}, NULL);

  pid_t child;
  int how;
  CHECK(!posix_spawnp(&child, "true", NULL, NULL, (char *[]){"true", NULL}, environ) && waitpid(child, &how, 0) == child && how == 0);
  CHECK(system("! ls -l /proc/self/fd/ | grep -e eventfd -e eventpoll -e socket") == 0); /* children inherit no descriptor */
  RUN(s, "CREATE DOMAIN once");
  nx_session_release(s);
  return 0;
}
