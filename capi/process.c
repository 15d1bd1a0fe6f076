/* SPDX-License-Identifier: Apache-2.0
 * Starts the Go runtime at the first nx_session_open, and keeps that from changing the host process.
 *
 * Go's constructor installs its signal handlers, and then calls x_cgo_sys_thread_create for the thread that initializes the runtime.
 * The linker flag --wrap in main.go redirects that call to this file, which delays it. A process is in one of three states:
 *
 *   loaded   The library has no threads and no descriptors. A forked child is also in this state.
 *   started  nx_session_open has been called. Every other entry into Go needs an object of a session, and so comes later.
 *   forked   The process is a child of a started one. It lacks the runtime's threads, so a call into Go would hang. */
#define _GNU_SOURCE
#include "objects.h"

#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <time.h>

nx_status process_refusal;

typedef void *thread_function(void *);

/* Atomic: the function that initializes the runtime, or NULL once it has started. */
static thread_function *runtime_entry;
static struct rlimit host_files;

/* It is weak because cgo first links this package without the runtime. */
[[gnu::weak]] extern void __real_x_cgo_sys_thread_create(thread_function *entry);

void __wrap_x_cgo_sys_thread_create(thread_function *entry) { __atomic_store_n(&runtime_entry, entry, __ATOMIC_SEQ_CST); }

static void after_fork_in_child(void) {
  if (!__atomic_load_n(&runtime_entry, __ATOMIC_SEQ_CST)) __atomic_store_n(&process_refusal, NX_ERR_FORKED, __ATOMIC_RELAXED);
}

[[gnu::constructor]] static void watch_forks(void) { pthread_atfork(nullptr, nullptr, after_fork_in_child); }

void process_start_runtime(void) {
  thread_function *entry = __atomic_exchange_n(&runtime_entry, nullptr, __ATOMIC_SEQ_CST);
  if (!entry) return;
  getrlimit(RLIMIT_NOFILE, &host_files);

  /* The runtime's threads inherit this mask. Otherwise a host that blocks SIGTERM later, for sigwait or a signalfd, would be killed
   * through one of them. */
  sigset_t all, host_mask;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &host_mask);
  __real_x_cgo_sys_thread_create(entry);
  pthread_sigmask(SIG_SETMASK, &host_mask, nullptr);
}

void process_runtime_ready(void) {
  /* Go raises the limit of open files, which breaks hosts and their children that use select. */
  struct rlimit now;
  if (!getrlimit(RLIMIT_NOFILE, &now) && now.rlim_cur > host_files.rlim_cur && now.rlim_cur >= now.rlim_max - 1)
    setrlimit(RLIMIT_NOFILE, &host_files);
}

static int64_t read_ns(clockid_t clock) {
  struct timespec now;
  clock_gettime(clock, &now);
  return now.tv_sec * NX_SECOND + now.tv_nsec;
}

int64_t process_monotonic_ns(void) { return read_ns(CLOCK_MONOTONIC); }
int64_t process_utc_ns(void) { return read_ns(CLOCK_REALTIME); }
