// SPDX-License-Identifier: Apache-2.0
//
// Guests and the compiler run on the stack of the calling thread, and the library takes it on trust that there is room. `ulimit -s` decides that, for
// the main thread beyond repair. So a thread that has too little gets a second stack of ours, which costs three system calls an operation.
#define _GNU_SOURCE
#include "internal.h"

#include <pthread.h>
#include <sys/mman.h>
#include <ucontext.h>

enum {
  NEEDED = 3 << 20, // the largest guest stack that engine.Limits allows, and the frames of the library around it
  SPARE = 8 << 20,  // addresses only, until they are touched
  GUARD = 64 << 10,
};

static _Thread_local enum { UNKNOWN, ROOMY, CRAMPED } thread;
static _Thread_local void (*pending)(void *);
static _Thread_local void *pending_argument;

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_key_t spares; // frees the stack with its thread
static bool has_spares;

static void unmap(void *spare) { munmap(spare, SPARE); }
static void make_key(void) { has_spares = !pthread_key_create(&spares, unmap); }
static void run_pending(void) { pending(pending_argument); }

// Go enters C near the top of the thread's stack, so its size is what there is.
static bool roomy(void) {
  pthread_attr_t attributes;
  size_t size = 0;
  if (pthread_getattr_np(pthread_self(), &attributes)) return false;
  pthread_attr_getstacksize(&attributes, &size);
  pthread_attr_destroy(&attributes);
  return size >= NEEDED;
}

static void *spare_stack(void) {
  pthread_once(&once, make_key);
  if (!has_spares) return NULL;
  void *spare = pthread_getspecific(spares);
  if (spare) return spare;
  spare = mmap(NULL, SPARE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK | MAP_NORESERVE, -1, 0);
  if (spare == MAP_FAILED) return NULL;
  if (!mprotect(spare, GUARD, PROT_NONE) && !pthread_setspecific(spares, spare)) return spare;
  unmap(spare);
  return NULL;
}

static bool on_spare_stack(void (*work)(void *), void *argument) {
  ucontext_t here, there;
  pending = work;
  pending_argument = argument;
  if (getcontext(&there) || !(there.uc_stack.ss_sp = spare_stack())) return false;
  there.uc_stack.ss_size = SPARE;
  there.uc_link = &here;
  makecontext(&there, run_pending, 0);
  return !swapcontext(&here, &there);
}

bool nv_with_stack(void (*work)(void *), void *argument) {
  if (thread == UNKNOWN) thread = roomy() ? ROOMY : CRAMPED;
  if (thread == CRAMPED) return on_spare_stack(work, argument);
  work(argument);
  return true;
}
