/* SPDX-License-Identifier: Apache-2.0
 * The life of objects: counted references, and a ring that keeps released ones recognisable. */
#include "objects.h"

#include <pthread.h>
#include <stdlib.h>

[[gnu::weak]] extern void __tsan_acquire(void *);
[[gnu::weak]] extern void __tsan_release(void *);

void sanitizer_release(void *p) {
  if (__tsan_release) __tsan_release(p);
}

void sanitizer_acquire(void *p) {
  if (__tsan_acquire) __tsan_acquire(p);
}

enum { RECOGNISED = 1024 };
static void *retired[RECOGNISED];
static unsigned oldest;
static pthread_mutex_t retired_lock = PTHREAD_MUTEX_INITIALIZER;

void *object_new(uint32_t kind, size_t size, size_t texts) {
  object *o = calloc(1, size);
  if (!o) return nullptr;
  if (texts && !(o->texts = malloc(texts))) {
    free(o);
    return nullptr;
  }
  o->size = size;
  o->texts_size = texts;
  o->kind = kind;
  o->references = 1;
  return o;
}

void *object_retain(const void *p, uint32_t kind) {
  object *o = (object *)p;
  if (!object_is(o, kind)) return nullptr;
  __atomic_add_fetch(&o->references, 1, __ATOMIC_RELAXED);
  return o;
}

int object_drop(void *p, uint32_t kind) {
  object *o = p;
  if (!object_is(o, kind)) return 0;
  sanitizer_release(o);
  if (__atomic_sub_fetch(&o->references, 1, __ATOMIC_ACQ_REL)) return 0;
  sanitizer_acquire(o);
  __atomic_store_n(&o->kind, KIND_RELEASED, __ATOMIC_SEQ_CST);
  return 1;
}

nx_session *session_pin(nx_session *s) {
  __atomic_add_fetch(&s->pins, 1, __ATOMIC_RELAXED);
  return s;
}

void session_unpin(nx_session *s) {
  if (!__atomic_sub_fetch(&s->pins, 1, __ATOMIC_ACQ_REL)) object_retire(s);
}

void object_retire(void *p) {
  if (process_forked()) return; /* a thread that the child does not have may hold the lock */
  free(((object *)p)->texts);
  pthread_mutex_lock(&retired_lock);
  void *forgotten = retired[oldest];
  retired[oldest] = p;
  oldest = (oldest + 1) % RECOGNISED;
  pthread_mutex_unlock(&retired_lock);
  free(forgotten);
}
