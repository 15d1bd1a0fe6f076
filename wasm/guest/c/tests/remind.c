// SPDX-License-Identifier: Apache-2.0
//
// A guest for tests of timeouts. Its input is one I64, and its output has two. It saves neither its rows nor its timeouts.
//
// It emits each value after that many seconds, and holds its row until the flush. The value 0 is acknowledged at once, -2 traps,
// and -4 traps unless it is among the first two rows of an instance. After a -5, its state cannot be restored.
// The timeout of a 13 traps.
#define NERVIX_GUEST_IMPLEMENTATION
#include "../nervix_guest.h"

static struct {
  nv_timeout timeout;
  int64_t value;
} reminders[16];
static int64_t count, unrestorable;
static nv_held held;

static nv_output *out;
static nv_route *route;
static nv_generated *column;

static void begin(void) {
  out = nv_output_new();
  column = nv_generate_at(out, 0, 0);
  route = nv_route_to(out, 0);
  nv_from_generated(route, column);
  nv_from_generated(route, column);
}

static int32_t create(const nv_init *init) {
  (void)init;
  return NV_OK;
}

static int32_t process_batch(const nv_batch *batch) {
  begin();
  for (uint32_t i = 0; i < batch->rows; i++, count++) {
    int64_t value = nv_i64(batch->columns, i);
    if (value == -2 || (value == -4 && count >= 2) || count == 16) __builtin_trap();
    if (value == -5) unrestorable = 1;
    if (value <= 0) {
      nv_ack(route, nv_entry_of(batch, i));
      continue;
    }
    nv_hold(&held, nv_entry_of(batch, i));
    reminders[count].timeout = nv_after(nv_seconds(value));
    reminders[count].value = value;
  }
  return nv_emit(out);
}

static int32_t on_timeout(nv_timeout t) {
  begin();
  for (int i = 0; i < count; i++) {
    if (!nv_timeout_equal(t, reminders[i].timeout)) continue;
    if (reminders[i].value == 13) __builtin_trap();
    nv_carry(route, (nv_entry){0});
    nv_put_i64(column, reminders[i].value);
  }
  return nv_emit(out);
}

static int32_t flush(void) {
  begin();
  for (uint32_t i = 0; i < nv_held_count(&held); i++) nv_ack(route, nv_held_entry(&held, i));
  nv_held_clear(&held);
  return nv_emit(out);
}

static int32_t save_state(nv_writer *state) {
  nv_write_i64(state, unrestorable);
  return NV_OK;
}

static int32_t restore(nv_reader *state) { return nv_read_i64(state) ? NV_REJECTED : nv_read_end(state); }

const nv_guest nervix_guest = {create, process_batch, on_timeout, flush, save_state, restore};
