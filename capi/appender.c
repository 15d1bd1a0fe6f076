/* SPDX-License-Identifier: Apache-2.0
 * The appender. It collects values in Arrow buffers, and enters Go only once for each batch of them.
 *
 * A value that is rejected leaves a gap in its row, and a caller may not check every status. So the first failure stays, and every
 * later call returns it: what is committed is always all that was appended. */
#include "_cgo_export.h"
#include "decimal.h"
#include "guards.h"
#include "memcheck.h"
#include "rows.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

enum {
  BATCH_ROWS = 65536,
  BATCH_BYTES = 1 << 20,
  MAX_ROW_BYTES = 4 << 20,
  MAX_LEVELS = 20, /* the row, and more levels of nesting than a schema can have */
};

typedef struct buffer {
  char *bytes;
  size_t size, capacity;
} buffer;

/* The values of one field since the last batch. For a type of variable size, values has the offsets. */
typedef struct builder {
  buffer validity, values, data;
  int64_t length, nulls;
  /* The form in which Go gets them. */
  struct ArrowArray array;
  const void *buffers[3];
} builder;

/* The row, or a nested value that still lacks parts. */
typedef struct level {
  int32_t field; /* of the next value */
  int32_t step;  /* 1 if each value has its own field, 0 for the elements of a list */
  int64_t left;
} level;

struct nx_appender {
  stream base;
  builder *builders;          /* one for each field */
  struct ArrowArray **arrays; /* the array of each builder */
  level levels[MAX_LEVELS];
  int depth;
  int64_t rows, earlier_rows; /* the complete rows in the builders, and those that Go has */
  size_t bytes;               /* in the builders */
  int committed;              /* a commit has been sent, or has failed */
  nx_error *failure;          /* NULL until the first */
};

/* ---- failures ---- */

static nx_status repeat_failure(const nx_appender *a, nx_error **err) {
  if (err) *err = object_retain(a->failure, KIND_ERROR);
  return a->failure->status;
}

/* Returns the status of a step to the caller. If it has failed, this takes e over and fails the appender. */
static nx_status settle(nx_appender *a, nx_status status, nx_error *e, nx_error **err) {
  if (status >= 0) return status;
  if (!a->failure) a->failure = object_retain(e, KIND_ERROR);
  if (err) *err = e;
  else nx_error_release(e);
  return status;
}

/* Like TRY, for a step that passes &e. */
#define STEP(step)                                           \
  do {                                                       \
    nx_error *e = nullptr;                                   \
    const nx_status status_ = (step);                        \
    if (status_ != NX_OK) return settle(a, status_, e, err); \
  } while (0)
#define NEED_VALUE(pointer) \
  if (!(pointer)) STEP(error_argument(__func__, #pointer, "is NULL", &e))

static inline nx_status check_open(const nx_appender *a, const char *function, nx_error **err) {
  if (a->failure) return repeat_failure(a, err);
  return a->committed ? error_argument(function, "the appender", "has been asked to commit", err) : NX_OK;
}

/* Reports what is wrong with a value of a field. Like all messages, it does not quote the value. */
static nx_status reject(const nx_appender *a, const problem *kind, const field *f, const char *why, nx_error **err) {
  return error_new(kind, err, "row %" PRId64 " of the appender: %s, of the type %s, %s", a->earlier_rows + a->rows, f->name,
                   nx_type_name(f->type), why);
}

static nx_status wrong_type(const nx_appender *a, const field *f, nx_error **err) {
  return reject(a, &problem_type, f, "does not take this type of value", err);
}

static nx_status out_of_range(const nx_appender *a, const field *f, nx_error **err) {
  return reject(a, &problem_range, f, "cannot hold this value exactly", err);
}

static nx_status wrong_shape(const nx_appender *a, const char *why, nx_error **err) {
  return error_new(&problem_shape, err, "row %" PRId64 " of the appender %s", a->earlier_rows + a->rows, why);
}

/* ---- builders ---- */

/* Appends a copy of some bytes. These functions return 0 without memory. */
static inline int push(nx_appender *a, buffer *b, const void *bytes, size_t size) {
  if (!size) return 1;
  if (!b->bytes || size > b->capacity - b->size) {
    const size_t capacity = 2 * (b->size + size) + 64;
    char *grown = realloc(b->bytes, capacity);
    if (!grown) return 0;
    b->bytes = grown;
    b->capacity = capacity;
  }
  memcpy(b->bytes + b->size, bytes, size);
  b->size += size;
  a->bytes += size;
  return 1;
}

static inline int push_bit(nx_appender *a, buffer *b, int64_t index, int on) {
  if (index % 8 == 0 && !push(a, b, "", 1)) return 0;
  b->bytes[index / 8] |= (char)(on << index % 8);
  return 1;
}

/* Appends the offset at which a value of variable size ends. The first one also needs that of its start. */
static inline int push_offset(nx_appender *a, builder *b, int64_t end) {
  const int32_t offsets[] = {0, (int32_t)end};
  return b->length ? push(a, &b->values, &offsets[1], sizeof offsets[1]) : push(a, &b->values, offsets, sizeof offsets);
}

/* Counts a value whose other buffers are written. */
static inline int push_validity(nx_appender *a, builder *b, int valid) {
  b->nulls += !valid;
  return push_bit(a, &b->validity, b->length++, valid);
}

static inline builder *builder_of(const nx_appender *a, const field *f) { return &a->builders[f - a->base.layout->fields]; }

/* Appends a null, or the zero that stands inside a null where the field allows none. */
static int push_empty(nx_appender *a, const field *f) {
  static const char zero[16];
  const field *children = &a->base.layout->fields[f->child];
  builder *b = builder_of(a, f);
  int ok = 1;
  if (f->type == NX_TYPE_STRUCT) {
    for (int32_t i = 0; ok && i < f->children; i++) ok = push_empty(a, &children[i]);
  } else if (f->children && f->width) {
    for (int32_t i = 0; ok && i < f->width; i++) ok = push_empty(a, children);
  } else if (f->type == NX_TYPE_BOOL) {
    ok = push_bit(a, &b->values, b->length, 0);
  } else if (f->width) {
    ok = push(a, &b->values, zero, (size_t)f->width);
  } else {
    ok = push_offset(a, b, f->children ? builder_of(a, children)->length : (int64_t)b->data.size);
  }
  return ok && push_validity(a, b, !f->nullable);
}

/* Passes the complete rows to Go, which copies them, and empties the builders. */
static nx_status flush(nx_appender *a, nx_error **err) {
  if (!a->rows) return NX_OK;
  const layout *l = a->base.layout;
  for (int32_t i = 0; i < l->count; i++) {
    builder *b = &a->builders[i];
    b->buffers[0] = b->validity.bytes;
    b->buffers[1] = b->values.bytes;
    b->buffers[2] = b->data.bytes;
    b->array = (struct ArrowArray){.length = b->length,
                                   .null_count = b->nulls,
                                   .n_buffers = field_buffers(&l->fields[i]),
                                   .n_children = l->fields[i].children,
                                   .buffers = b->buffers,
                                   .children = &a->arrays[l->fields[i].child]};
  }
  const void *no_validity = nullptr;
  struct ArrowArray rows = {.length = a->rows, .n_buffers = 1, .n_children = l->columns, .buffers = &no_validity, .children = a->arrays};
  TRY(with_object(goAppend(a->base.number, nullptr, &rows, err), nullptr, err));

  for (int32_t i = 0; i < l->count; i++) {
    builder *b = &a->builders[i];
    b->validity.size = b->values.size = b->data.size = 0;
    b->length = b->nulls = 0;
  }
  a->earlier_rows += a->rows;
  a->rows = 0;
  a->bytes = 0;
  return NX_OK;
}

/* ---- the position in a row ---- */

static void start_row(nx_appender *a) { a->levels[0] = (level){.step = 1, .left = a->base.layout->columns}; }

static nx_status check_between_rows(const nx_appender *a, nx_error **err) {
  return a->levels[0].field == 0 ? NX_OK : wrong_shape(a, "lacks its nx_append_end_row", err);
}

/* Moves to the next value, and sets *f to its field. */
static inline nx_status next_field(nx_appender *a, const field **f, nx_error **err) {
  level *at = &a->levels[a->depth];
  *f = a->base.layout->fields;
  if (!at->left) return wrong_shape(a, "has more values than the table has columns", err);
  if (a->bytes > BATCH_BYTES + MAX_ROW_BYTES) return wrong_shape(a, "has more than 4 MiB", err);
  *f += at->field;
  at->field += at->step;
  at->left--;
  return NX_OK;
}

/* Leaves the nested values that are complete. ok is the result of writing the last value. */
static inline nx_status end_value(nx_appender *a, int ok, nx_error **err) {
  while (a->depth && !a->levels[a->depth].left) a->depth--;
  return ok ? NX_OK : error_constant(NX_ERR_MEMORY, err);
}

/* ---- values ---- */

/* Writes a value that has the type and the width of its field. */
static inline nx_status put_fixed(nx_appender *a, const field *f, const void *value, nx_error **err) {
  builder *b = builder_of(a, f);
  return end_value(a, push(a, &b->values, value, (size_t)f->width) && push_validity(a, b, 1), err);
}

/* Writes an integer or decimal to any numeric field that holds it exactly. */
static nx_status put_exact(nx_appender *a, const field *f, int128 units, int scale, nx_error **err) {
  if (f->type == NX_TYPE_DOUBLE && !scale) {
    const double wide = (double)units;
    const float narrow = (float)units;
    if (f->width == sizeof wide) return (int128)wide == units ? put_fixed(a, f, &wide, err) : out_of_range(a, f, err);
    return (int128)narrow == units ? put_fixed(a, f, &narrow, err) : out_of_range(a, f, err);
  }
  if (f->type != NX_TYPE_INT && f->type != NX_TYPE_UINT && f->type != NX_TYPE_DECIMAL) return wrong_type(a, f, err);
  if (scale != f->scale && !decimal_rescale(&units, scale, f->scale)) return out_of_range(a, f, err);

  int fits;
  if (f->type == NX_TYPE_DECIMAL) {
    fits = decimal_fits(units, f->precision);
  } else {
    const int is_signed = f->format[0] >= 'a'; /* Arrow's unsigned types have capital letters */
    const int128 limit = (int128)1 << (8 * f->width - is_signed);
    fits = units < limit && units >= (is_signed ? -limit : 0);
  }
  return fits ? put_fixed(a, f, &units, err) : out_of_range(a, f, err); /* little-endian: the low bytes come first */
}

static nx_status put_double(nx_appender *a, const field *f, double value, nx_error **err) {
  if (f->type != NX_TYPE_DOUBLE) return wrong_type(a, f, err);
  if (f->width == sizeof value) return put_fixed(a, f, &value, err);
  /* A REAL rounds, but must not overflow or become zero. */
  const float narrow = (float)value;
  if (!isinf(narrow) != !isinf(value) || (narrow == 0) != (value == 0)) return out_of_range(a, f, err);
  return put_fixed(a, f, &narrow, err);
}

static nx_status put_bool(nx_appender *a, const field *f, int value, nx_error **err) {
  if (f->type != NX_TYPE_BOOL) return wrong_type(a, f, err);
  builder *b = builder_of(a, f);
  return end_value(a, push_bit(a, &b->values, b->length, value != 0) && push_validity(a, b, 1), err);
}

static nx_status put_bytes(nx_appender *a, const field *f, nx_type type, const void *data, size_t size, nx_error **err) {
  if (f->type != type) return wrong_type(a, f, err);
  if (size > MAX_ROW_BYTES) return wrong_shape(a, "has more than 4 MiB", err);
  builder *b = builder_of(a, f);
  return end_value(a, push(a, &b->data, data, size) && push_offset(a, b, (int64_t)b->data.size) && push_validity(a, b, 1), err);
}

/* Writes a date, time, timestamp or interval. */
static nx_status put_temporal(nx_appender *a, const field *f, nx_type type, int in_range, const void *value, nx_error **err) {
  if (f->type != type) return wrong_type(a, f, err);
  return in_range ? put_fixed(a, f, value, err) : out_of_range(a, f, err);
}

static nx_status put_null(nx_appender *a, const field *f, nx_error **err) {
  return f->nullable ? end_value(a, push_empty(a, f), err) : reject(a, &problem_null, f, "cannot be null", err);
}

/* Writes the head of a nested value, and enters it. */
static nx_status put_nested(nx_appender *a, const field *f, int64_t count, nx_error **err) {
  if (!f->children) return wrong_type(a, f, err);
  const int is_struct = f->type == NX_TYPE_STRUCT;
  const int64_t required = is_struct ? f->children : f->width;
  if (count < 0 || count > INT32_MAX / 2 || (required && count != required))
    return reject(a, &problem_shape, f, "cannot have this number of parts", err);

  builder *b = builder_of(a, f);
  const int ok = (required || push_offset(a, b, a->builders[f->child].length + count)) && push_validity(a, b, 1);
  a->levels[++a->depth] = (level){.field = f->child, .step = is_struct, .left = count};
  return end_value(a, ok, err);
}

/* The rest of a function that appends a value. The step writes it to the field f. */
#define APPEND(step)                 \
  TRY(check_open(a, __func__, err)); \
  const field *f;                    \
  STEP(next_field(a, &f, &e));       \
  STEP(step);                        \
  return NX_OK

nx_status nx_append_null(nx_appender *a, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  APPEND(put_null(a, f, &e));
}

nx_status nx_append_bool(nx_appender *a, int value, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  APPEND(put_bool(a, f, value, &e));
}

nx_status nx_append_int(nx_appender *a, int64_t value, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  APPEND(put_exact(a, f, value, 0, &e));
}

nx_status nx_append_uint(nx_appender *a, uint64_t value, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  APPEND(put_exact(a, f, value, 0, &e));
}

nx_status nx_append_double(nx_appender *a, double value, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  APPEND(put_double(a, f, value, &e));
}

nx_status nx_append_decimal(nx_appender *a, const nx_decimal *value, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  NEED_VALUE(value);
  APPEND(decimal_valid(value) ? put_exact(a, f, decimal_units(value), (int)value->scale, &e) : out_of_range(a, f, &e));
}

nx_status nx_append_text(nx_appender *a, const char *text, size_t size, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  if (size) NEED_VALUE(text);
  APPEND(put_bytes(a, f, NX_TYPE_TEXT, text, size, &e));
}

nx_status nx_append_bytes(nx_appender *a, const void *data, size_t size, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  if (size) NEED_VALUE(data);
  APPEND(put_bytes(a, f, NX_TYPE_BYTES, data, size, &e));
}

nx_status nx_append_date(nx_appender *a, int32_t days, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  APPEND(put_temporal(a, f, NX_TYPE_DATE, days >= FIRST_DAY && days <= LAST_DAY, &days, &e));
}

nx_status nx_append_time(nx_appender *a, int64_t ns, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  const int64_t microseconds = ns / 1000;
  APPEND(put_temporal(a, f, NX_TYPE_TIME, ns >= 0 && ns <= DAY_NS && ns % 1000 == 0, &microseconds, &e));
}

nx_status nx_append_timestamp(nx_appender *a, int64_t ns, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  APPEND(put_temporal(a, f, NX_TYPE_TIMESTAMP, 1, &ns, &e));
}

nx_status nx_append_interval(nx_appender *a, const nx_interval *value, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  NEED_VALUE(value);
  APPEND(put_temporal(a, f, NX_TYPE_INTERVAL, 1, value, &e));
}

nx_status nx_append_nested(nx_appender *a, int64_t count, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  APPEND(put_nested(a, f, count, &e));
}

nx_status nx_append_end_row(nx_appender *a, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  TRY(check_open(a, __func__, err));
  if (a->depth || a->levels[0].left) STEP(wrong_shape(a, "has too few values", &e));
  start_row(a);
  a->rows++;
  if (a->rows == BATCH_ROWS || a->bytes >= BATCH_BYTES) STEP(flush(a, &e));
  return NX_OK;
}

nx_status nx_append_arrow(nx_appender *a, const struct ArrowSchema *schema, const struct ArrowArray *rows, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  NEED_VALUE(schema);
  NEED_VALUE(rows);
  TRY(check_open(a, __func__, err));
  if (!schema->release || !rows->release) STEP(error_argument(__func__, "schema or rows", "is released", &e));
  STEP(check_between_rows(a, &e));
  STEP(flush(a, &e));
  STEP(with_object(goAppend(a->base.number, (struct ArrowSchema *)schema, (struct ArrowArray *)rows, &e), nullptr, &e));
  a->earlier_rows += rows->length;
  return NX_OK;
}

/* ---- the appender ---- */

nx_status nx_appender_open(nx_session *s, const char *domain, const char *table, int64_t timeout_ns, nx_appender **out, nx_error **err) {
  if (out) *out = nullptr;
  ENTER(s, KIND_SESSION, "the session");
  NEED(table);
  NEED(out);
  BEGIN(call);
  void *opened = nullptr;
  TRY(stream_open(s, call, KIND_APPENDER, sizeof **out, (stream_source){.domain = domain, .text = table}, &opened, err));

  nx_appender *a = opened;
  const size_t count = (size_t)a->base.layout->count;
  a->builders = calloc(count, sizeof *a->builders);
  a->arrays = calloc(count, sizeof *a->arrays);
  if (!a->builders || !a->arrays) {
    nx_appender_release(a);
    return error_constant(NX_ERR_MEMORY, err);
  }
  for (size_t i = 0; i < count; i++) a->arrays[i] = &a->builders[i].array;
  start_row(a);
  *out = a;
  return NX_OK;
}

nx_status nx_appender_schema(const nx_appender *a, struct ArrowSchema *out, nx_error **err) {
  if (out) out->release = nullptr;
  ENTER(a, KIND_APPENDER, "the appender");
  NEED(out);
  return layout_export(a->base.layout, out, err);
}

nx_status nx_appender_commit(nx_appender *a, int64_t timeout_ns, int64_t *rows, nx_error **err) {
  ENTER(a, KIND_APPENDER, "the appender");
  BEGIN_ON(a->base.session, call);
  if (a->failure) return repeat_failure(a, err);
  STEP(check_between_rows(a, &e));
  STEP(flush(a, &e));

  /* Go keeps the result of the commit, so a call after NX_ERR_UNCERTAIN can still learn it. */
  int64_t count = 0;
  const nx_status status = with_numbers(goCommitRows(call, a->base.number, &count, err), &count, sizeof count, err);
  a->committed |= status <= NX_OK;
  if (status == NX_OK && rows) *rows = count;
  return status;
}

void nx_appender_release(nx_appender *a) {
  if (!object_drop(a, KIND_APPENDER) || process_forked()) return;
  for (int32_t i = 0; a->builders && i < a->base.layout->count; i++) {
    free(a->builders[i].validity.bytes);
    free(a->builders[i].values.bytes);
    free(a->builders[i].data.bytes);
  }
  free(a->builders);
  free(a->arrays);
  nx_error_release(a->failure);
  stream_close(&a->base);
}
