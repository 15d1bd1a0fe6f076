/* SPDX-License-Identifier: Apache-2.0
 * Valgrind takes a switch between goroutines for a large stack frame, and marks the Go heap in between as undefined. What Go copies out
 * would carry the mark into the host's code, where no suppression reaches. So the library declares its answers defined. */
#ifndef NERVIX_MEMCHECK_H
#define NERVIX_MEMCHECK_H

#include "objects.h"

/* A client request of Memcheck, spelled out so that a library built without valgrind's headers has it too. On a processor it does nothing.
 */
static inline void defined_bytes(const void *p, size_t size) {
#ifdef __x86_64__
  const uintptr_t make_defined[6] = {0x4d430002, (uintptr_t)p, size};
  __asm__ volatile("rolq $3, %%rdi; rolq $13, %%rdi; rolq $61, %%rdi; rolq $51, %%rdi; xchgq %%rbx, %%rbx"
                   :
                   : "a"(make_defined)
                   : "rdx", "cc", "memory");
#else
  (void)p, (void)size;
#endif
}

/* out is NULL, or where Go may have put a pointer to an object. */
static inline void defined_object(const void *out) {
  const object *o;
  if (!out) return;
  defined_bytes(out, sizeof o);
  __builtin_memcpy(&o, out, sizeof o);
  if (!o) return;
  defined_bytes(o, o->size);
  defined_bytes(o->texts, o->texts_size);
}

/* The status of a call into Go that answers with an object or an error. */
static inline nx_status with_object(nx_status status, const void *out, nx_error **err) {
  defined_bytes(&status, sizeof status);
  defined_object(status == NX_OK ? out : err);
  return status;
}

/* The same for one that answers with numbers. */
static inline nx_status with_numbers(nx_status status, const void *out, size_t size, nx_error **err) {
  status = with_object(status, nullptr, err);
  if (status == NX_OK) defined_bytes(out, size);
  return status;
}

#endif
