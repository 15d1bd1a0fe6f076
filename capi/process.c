/* SPDX-License-Identifier: Apache-2.0
 * Keeps the start of the Go runtime from changing the process it is loaded into.
 *
 * The runtime starts from a constructor without priority in the first object of the link, so it runs between the two below. */
#define _GNU_SOURCE
#include "objects.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <sys/resource.h>
#include <time.h>

nx_status process_refusal;

static sigset_t host_mask;
static struct rlimit host_files;
static sem_t runtime_ready;

/* The child has none of the runtime's threads: a call into Go would hang. */
static void refuse_child(void) { __atomic_store_n(&process_refusal, NX_ERR_FORKED, __ATOMIC_RELAXED); }

__attribute__((constructor(101))) static void before_runtime(void) {
  pthread_atfork(NULL, NULL, refuse_child);
  sem_init(&runtime_ready, 0, 0);
  getrlimit(RLIMIT_NOFILE, &host_files);
  /* The runtime's threads inherit this mask. They exist before main, so a host that blocks SIGTERM there for sigwait or a signalfd
   * would otherwise be killed through one of them. */
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &host_mask);
}

/* Go initialises on a thread of its own. Waiting for it keeps that apart from the host's setrlimit, setenv and fork. The wait is bounded
 * because dlopen holds a lock meanwhile; a call that comes too early waits for the runtime by itself. */
__attribute__((constructor)) static void after_runtime(void) {
  const int host_errno = errno;
  pthread_sigmask(SIG_SETMASK, &host_mask, NULL);
  struct timespec limit;
  clock_gettime(CLOCK_REALTIME, &limit);
  limit.tv_sec += 2;
  while (sem_timedwait(&runtime_ready, &limit) && errno == EINTR) continue;
  errno = host_errno;
}

void process_runtime_ready(void) {
  /* Go raises the limit of open files, which breaks hosts and their children that use select. */
  struct rlimit now;
  if (!getrlimit(RLIMIT_NOFILE, &now) && now.rlim_cur > host_files.rlim_cur && now.rlim_cur >= now.rlim_max - 1)
    setrlimit(RLIMIT_NOFILE, &host_files);
  sem_post(&runtime_ready);
}

static int64_t read_ns(clockid_t clock) {
  struct timespec now;
  clock_gettime(clock, &now);
  return now.tv_sec * NX_SECOND + now.tv_nsec;
}

int64_t process_monotonic_ns(void) { return read_ns(CLOCK_MONOTONIC); }
int64_t process_utc_ns(void) { return read_ns(CLOCK_REALTIME); }
