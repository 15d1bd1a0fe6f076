// SPDX-License-Identifier: Apache-2.0
//
// The host functions that replace memory.copy and memory.fill; see callBulkImports in package engine.
// A module that imports them has one memory.
#include "internal.h"

#include <string.h>

// Sets the address of a range in the guest's memory. Returns false if the range is out of bounds.
static bool locate(const nv_inst *i, uint32_t offset, uint32_t length, uint8_t **address) {
  size_t size, capacity;
  uint8_t *base = nv_mem_view(i->last_memory, &size, &capacity);
  if ((uint64_t)offset + length > size) return false;
  *address = base + offset;
  return true;
}

wasm_trap_t *nv_memory_copy(void *, wasmtime_caller_t *caller, wasmtime_val_raw_t *v, size_t) {
  const nv_inst *i = nv_instance_of(caller);
  const uint32_t length = v[2].i32;
  uint8_t *to, *from;
  if (!locate(i, v[0].i32, length, &to) || !locate(i, v[1].i32, length, &from))
    return wasmtime_trap_new_code(NV_TRAP_OUT_OF_BOUNDS);
  if (length) memmove(to, from, length);
  return nullptr;
}

wasm_trap_t *nv_memory_fill(void *, wasmtime_caller_t *caller, wasmtime_val_raw_t *v, size_t) {
  const uint32_t length = v[2].i32;
  uint8_t *to;
  if (!locate(nv_instance_of(caller), v[0].i32, length, &to)) return wasmtime_trap_new_code(NV_TRAP_OUT_OF_BOUNDS);
  if (length) memset(to, v[1].i32, length);
  return nullptr;
}
