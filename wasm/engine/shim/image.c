// SPDX-License-Identifier: Apache-2.0
//
// Access to the memory and globals of an instance between its calls.
#include "internal.h"

#include <string.h>

uint8_t *nv_inst_memory(nv_inst *i, size_t *size) {
  *size = wasmtime_memory_data_size(i->ctx, &i->memory);
  return wasmtime_memory_data(i->ctx, &i->memory);
}

void nv_inst_grow(nv_inst *i, uint64_t pages, nv_res *r) {
  *r = (nv_res){.at = NV_NONE, .trap = -1};
  uint64_t before;
  wasmtime_error_t *error = wasmtime_memory_grow(i->ctx, &i->memory, pages, &before);
  if (error) {
    r->status = i->refused ? i->refused : NV_FAULT;
    r->message = (uintptr_t)nv_error_text(error);
  }
  r->memory_bytes = i->linear;
  r->wanted_bytes = i->wanted;
}

bool nv_inst_global(nv_inst *i, const char *name, size_t n, bool set, uint64_t *bits) {
  wasmtime_extern_t e;
  if (!wasmtime_instance_export_get(i->ctx, &i->instance, name, n, &e) || e.kind != NV_EXTERN_GLOBAL) return false;
  const wasmtime_global_t *global = (const wasmtime_global_t *)&e.of;
  wasmtime_val_t value;
  wasmtime_global_get(i->ctx, global, &value);
  size_t size = value.kind == NV_VAL_I32 || value.kind == NV_VAL_F32 ? 4 : 8;
  if (!set) {
    *bits = 0;
    memcpy(bits, value.of, size);
    return true;
  }
  memcpy(value.of, bits, size);
  wasmtime_error_t *error = wasmtime_global_set(i->ctx, global, &value);
  if (error) wasmtime_error_delete(error);
  return !error;
}
