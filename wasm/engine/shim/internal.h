// SPDX-License-Identifier: Apache-2.0
//
// What the C files share.
#ifndef NV_INTERNAL_H
#define NV_INTERNAL_H

#include "shim.h"
#include "wasmtime_abi.h"

struct nv_engine {
  wasm_engine_t *engine;
  wasmtime_linker_t *linker;
  nv_pool *pool;
  bool fuel, epoch;
};

struct nv_module {
  nv_engine *engine;
  wasmtime_module_t *module;
  wasmtime_instance_pre_t *linked; // imports resolved once, shared by all stores
  bool has_errors, has_initialize;
};

struct nv_inst {
  nv_engine *engine;
  wasmtime_store_t *store;
  wasmtime_context_t *ctx;
  wasmtime_instance_t instance;
  wasmtime_memory_t memory;
  wasmtime_func_t fn[NV_EXPORTS];
  bool has_errors, has_initialize;
  // The running operation.
  int64_t now, next_handle;
  uint8_t allow, reset, read_time;
  // Linear memory of all memories together.
  uint64_t ceiling, linear, wanted;
  struct nv_mem *last_memory; // the one that was created last
  uint8_t refused; // 0 or one of NV_MEMORY_*
  // Asked-for timeouts of the operation; the array is made by the first and kept.
  nv_timeout *timeouts;
  uint32_t ntimeouts, timeout_room;
  // Text of the last global error.
  uint8_t *reason;
  // The log of the running call; see nv_res. Its first line allocates the array.
  nv_log_line *log;
  uint64_t logged;
  uint8_t log_level;
};

enum { NV_MAX_TIMEOUTS = 65536, NV_MAX_REASON = 4096, NV_STORE_TABLE_ELEMENTS = 65536, NV_STORE_TABLES = 4, NV_STORE_MEMORIES = 4 };

extern const char *const nv_export_names[NV_EXPORTS];

// Takes the text out of an error or trap and deletes it; malloc'd.
char *nv_error_text(wasmtime_error_t *error);
char *nv_trap_text(wasm_trap_t *trap);

// The creator's callback: linear memory for the instance that this thread instantiates.
wasmtime_error_t *nv_create_memory(void *env, const wasm_memorytype_t *ty, size_t minimum, size_t maximum, size_t reserved, size_t guard,
                                   wasmtime_linear_memory_t *ret);
// Runs work on this thread, on a stack with room for a guest. False if the system has no memory for one; work has not run then.
bool nv_with_stack(void (*work)(void *), void *argument);
// The host functions.
char *nv_define_imports(wasmtime_linker_t *linker);
wasm_trap_t *nv_memory_copy(void *env, wasmtime_caller_t *caller, wasmtime_val_raw_t *v, size_t n);
wasm_trap_t *nv_memory_fill(void *env, wasmtime_caller_t *caller, wasmtime_val_raw_t *v, size_t n);

static inline nv_inst *nv_instance_of(wasmtime_caller_t *caller) {
  return wasmtime_context_get_data(wasmtime_caller_context(caller));
}

#endif
