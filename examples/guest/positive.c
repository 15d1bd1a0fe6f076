// SPDX-License-Identifier: Apache-2.0
//
// The guest of docs/tutorial/first-wasm-module.md: keeps rows with a positive value.
#define NERVIX_GUEST_IMPLEMENTATION
#include "nervix_guest.h"

static int32_t create(const nv_init *init) {
  (void)init;
  NV_TRY(nv_require_input("value I64, at DATETIME"));
  NV_TRY(nv_require_output("kept", "value I64, at DATETIME"));
  return NV_OK;
}

static bool positive(const nv_batch *batch, uint32_t row, void *context) {
  (void)context;
  return nv_i64(&batch->columns[0], row) > 0;
}

static int32_t work(const nv_batch *batch) {
  nv_output *out = nv_output_new();
  nv_route *route = nv_route_to(out, 0);
  for (uint32_t i = 0; i < batch->count; i++) nv_from_input(route, i); // columns are referenced, not copied
  nv_filter(route, batch, positive, NULL); // carries those that pass, acks the others
  return nv_emit(out);
}

const nv_guest nervix_guest = {create, work, NULL, NULL, NULL, NULL};
