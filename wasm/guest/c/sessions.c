// SPDX-License-Identifier: Apache-2.0
//
// Sessions: the clicks of a branch within two seconds of the first become one row, which stands for all of them.
#define NERVIX_GUEST_IMPLEMENTATION
#include "nervix_guest.h"

enum { USER, PAGE, AT }; // the columns of the input

static int32_t sessions; // the number of the output
static nv_held clicks;
static nv_timeout timer;

static int32_t create(const nv_init *init) {
  (void)init;
  NV_TRY(nv_require_input("user STRING, page STRING OPTIONAL, at DATETIME"));
  NV_TRY(sessions = nv_require_output("sessions", "user STRING, clicks I64, last DATETIME"));
  return NV_OK;
}

static int32_t process_batch(const nv_batch *batch) {
  if (!nv_held_count(&clicks)) timer = nv_after(nv_seconds(2));
  for (uint32_t i = 0; i < batch->rows; i++) nv_hold(&clicks, nv_entry_of(batch, i));
  return NV_OK;
}

static int32_t flush(void) {
  uint32_t n = nv_held_count(&clicks);
  if (!n) return NV_OK;
  nv_output *out = nv_output_new();
  nv_generated *count = nv_generate(out, sessions, "clicks");
  nv_route *route = nv_route_to(out, sessions);
  nv_from_input(route, USER);
  nv_from_generated(route, count);
  nv_from_input(route, AT);
  nv_carry(route, nv_held_merged(&clicks, n - 1)); // user and time are those of the last click
  nv_put_i64(count, n);
  nv_held_clear(&clicks);
  return nv_emit(out);
}

static int32_t on_timeout(nv_timeout t) { return nv_timeout_equal(t, timer) ? flush() : NV_OK; }

const nv_guest nervix_guest = {create, process_batch, on_timeout, flush, NULL, NULL};
