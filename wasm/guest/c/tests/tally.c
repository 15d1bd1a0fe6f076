// SPDX-License-Identifier: Apache-2.0
//
// A guest for tests of exact counting. It numbers the rows of its key. The last digit of the key selects a behavior.
//
// The first input column after any _op is an I64. The value -1 is a message error, -2 traps, -3 resets a state that is not
// empty, and -4 loops forever.
// The output has the first columns of the input, and then the number of the row.
#define NERVIX_GUEST_IMPLEMENTATION
#include "../nervix_guest.h"

enum {
  COUNTS,          // emits each row at once
  HOLDS,           // counts rows as it accepts them, and emits them after 50 ms
  FAILS,           // traps in the third batch of each instance, after counting it
  HOLDS_BY_CLOCK,  // like HOLDS, and reads the clock
  NACKS,           // nacks the first row of each instance
  KEEPS_LAST,      // always holds its newest row, and counts rows as it emits them
  COUNTS_KEPT,     // the same, but counts rows as it accepts them, which cannot be exact
  WATCHES,         // emits only its count, in all columns, after two minutes without a row
  WATCHES_BY_CLOCK, // like WATCHES, and reads the clock
  TICKS // emits its count every two minutes, from the first batch of an instance on
};

// In a key of ten digits, the first selects how a new instance of WATCHES resumes its wait.
enum {
  IN_CREATE,
  NOT_AT_ALL,
  IN_RESTORE,
  BY_SAVED_HANDLE,
  COUNTS_CALLS, // not at all, but every timeout changes its state
  FIRST_STAGE,  // in restore, but not the second timeout that the first requests
  EACH_ROW,     // in restore, once for each unreported row; this and the next two emit for any handle
  AT_ONCE,      // in restore, without a delay
  BY_CLOCK,     // in restore, with one minute, after reading the clock
  BY_TRAPPING   // not at all, and traps for an unknown handle
};

static int64_t count, reported, calls; // the state
static int mode, resumes, batches;
static nv_held held;
static nv_timeout timer, heartbeat; // only a negative key has the latter

static void request_timeout(void) {
  if (mode == HOLDS_BY_CLOCK || mode == WATCHES_BY_CLOCK) nv_now();
  timer = nv_after(mode >= WATCHES ? nv_seconds(120) : nv_milliseconds(50));
}

static int32_t create(const nv_init *init) {
  if (init->branched) mode = init->branch_key.data[init->branch_key.size - 2] - '0';
  if (init->branched && init->branch_key.size == sizeof "{'k':1000000000}" - 1) resumes = init->branch_key.data[5] - '0';
  if (mode >= WATCHES && mode != TICKS && resumes == IN_CREATE) request_timeout();
  if (init->branched && init->branch_key.data[init->branch_key.size - 3] == '-') heartbeat = nv_after(nv_seconds(20));
  return NV_OK;
}

typedef struct output {
  nv_output *all;
  nv_route *route;
  nv_generated *number;
} output;

static output begin(void) {
  uint32_t last = nv_the_init()->outputs->count - 1;
  output out = {nv_output_new(), NULL, NULL};
  out.number = nv_generate_at(out.all, 0, last);
  out.route = nv_route_to(out.all, 0);
  for (uint32_t i = 0; i <= last; i++) {
    if (i == last || mode >= WATCHES) nv_from_generated(out.route, out.number);
    else nv_from_input(out.route, i);
  }
  return out;
}

static void release(output out) {
  uint32_t n = nv_held_count(&held);
  if (mode == KEEPS_LAST) count += n;
  for (uint32_t i = 0; i < n; i++) {
    nv_carry(out.route, nv_held_entry(&held, i));
    nv_put_i64(out.number, count - n + i + 1);
  }
  nv_held_clear(&held);
}

static void accept(output out, nv_entry entry) {
  if (mode == KEEPS_LAST || mode == COUNTS_KEPT) release(out);
  if (mode != KEEPS_LAST) count++;
  if (mode >= WATCHES) nv_ack(out.route, entry);
  else nv_hold(&held, entry);
}

static int32_t process_batch(const nv_batch *batch) {
  output out = begin();
  batches++;
  bool ticking = mode == TICKS && nv_timeout_set(timer);
  if ((mode >= WATCHES && !ticking) || ((mode == HOLDS || mode == HOLDS_BY_CLOCK) && !nv_held_count(&held))) request_timeout();
  for (uint32_t i = 0; i < batch->rows; i++) {
    int64_t id = nv_i64(&batch->columns[batch->columns[0].type->kind == NV_STRING], i);
    if (id == -2) __builtin_trap();
    for (volatile bool loops = id == -4; loops;) {}
    if (id == -3 && count > 0) nv_request_reset();
    if (id == -1) nv_message_error(out.route, nv_entry_of(batch, i), nv_format("the id is invalid"));
    else if (mode == NACKS && batches == 1 && i == 0) nv_nack(out.route, nv_entry_of(batch, i), nv_format("not yet"));
    else accept(out, nv_entry_of(batch, i));
  }
  if (mode == FAILS && batches == 3) __builtin_trap();
  if (mode == COUNTS || mode == FAILS || mode == NACKS) release(out);
  return nv_emit(out.all);
}

static int32_t flush(void) {
  output out = begin();
  release(out);
  return nv_emit(out.all);
}

static int32_t on_timeout(nv_timeout t) {
  if (nv_timeout_equal(t, heartbeat)) heartbeat = nv_after(nv_seconds(20));
  if (mode < WATCHES) return flush();
  if (resumes == BY_TRAPPING && !nv_timeout_equal(t, timer)) __builtin_trap();
  if (resumes == COUNTS_CALLS) calls++;
  if (mode == TICKS) request_timeout();
  else if (resumes < EACH_ROW && (!nv_timeout_equal(t, timer) || reported == count)) return NV_OK;
  if (resumes == FIRST_STAGE && calls++ == 0) {
    request_timeout();
    return NV_OK;
  }
  output out = begin();
  reported = resumes == EACH_ROW ? reported + 1 : count;
  nv_carry(out.route, (nv_entry){0});
  nv_put_i64(out.number, count);
  return nv_emit(out.all);
}

static int32_t save_state(nv_writer *state) {
  nv_write_i64(state, count);
  nv_write_i64(state, reported);
  if (resumes == BY_SAVED_HANDLE) nv_write_i64(state, timer.handle_);
  if (resumes >= COUNTS_CALLS) nv_write_i64(state, calls);
  return NV_OK;
}

static int32_t restore(nv_reader *state) {
  count = nv_read_i64(state);
  reported = nv_read_i64(state);
  if (resumes == BY_SAVED_HANDLE) timer.handle_ = nv_read_i64(state);
  if (resumes == IN_RESTORE && reported < count) request_timeout();
  if (resumes >= COUNTS_CALLS) calls = nv_read_i64(state);
  if (resumes == FIRST_STAGE && calls == 0) request_timeout();
  for (int64_t i = reported; i < count; i++) {
    if (resumes == EACH_ROW) request_timeout();
    if (resumes == BY_CLOCK) nv_now();
    if (resumes == AT_ONCE || resumes == BY_CLOCK) nv_after(nv_seconds(resumes == AT_ONCE ? 0 : 60));
  }
  return nv_read_end(state);
}

const nv_guest nervix_guest = {create, process_batch, on_timeout, flush, save_state, restore};
