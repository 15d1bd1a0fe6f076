/* SPDX-License-Identifier: Apache-2.0
 * The columns and cells of a batch. Nothing here enters Go. */
#include "decimal.h"
#include "guards.h"
#include "rows.h"

#include <stdckdint.h>
#include <string.h>

/* ---- columns ---- */

static const field *column_of(const nx_batch *b, int32_t column) {
  if (!object_is(b, KIND_BATCH) || column < 0 || column >= b->columns) return nullptr;
  return &b->bundle->layout->fields[b->first_field + column];
}

int32_t nx_batch_columns(const nx_batch *b) { return object_is(b, KIND_BATCH) ? b->columns : 0; }

const char *nx_batch_column_name(const nx_batch *b, int32_t column) {
  const field *f = column_of(b, column);
  return f ? f->name : nullptr;
}

nx_type nx_batch_column_type(const nx_batch *b, int32_t column) {
  const field *f = column_of(b, column);
  return f ? f->type : 0;
}

int32_t nx_batch_column(const nx_batch *b, const char *name) {
  for (int32_t i = 0; name && i < nx_batch_columns(b); i++)
    if (!strcmp(nx_batch_column_name(b, i), name)) return i;
  return -1;
}

const char *nx_type_name(nx_type type) {
  static const char *const names[] = {"",     "BOOL", "INT",       "UINT",     "DOUBLE", "DECIMAL", "TEXT", "BYTES",
                                      "DATE", "TIME", "TIMESTAMP", "INTERVAL", "LIST",   "STRUCT",  "MAP"};
  return names[type > 0 && type <= NX_TYPE_MAP ? type : 0];
}

/* ---- cells ---- */

enum { CELL_MISSING = -1, CELL_VALUE, CELL_NULL, CELL_WITHHELD };

typedef struct cell {
  int state;          /* the result of nx_batch_null */
  const field *field; /* NULL if the cell is missing */
  const void *const *buffers;
  int64_t at;
} cell;

static inline cell find(const nx_batch *b, int32_t column, int64_t row) {
  const field *f = column_of(b, column);
  if (!f || row < 0 || row >= b->rows) return (cell){.state = CELL_MISSING};
  const vector *v = &b->bundle->vectors[b->first_field + column];
  cell c = {CELL_VALUE, f, v->buffers, v->offset + b->first + row};
  if (f->withheld) c.state = CELL_WITHHELD;
  else if (v->buffers[0] && !bit_at(v->buffers[0], c.at)) c.state = CELL_NULL;
  return c;
}

/* The type of a cell that has a value, and otherwise 0. */
static inline nx_type type_of(cell c) { return c.state == CELL_VALUE ? c.field->type : 0; }

#define VALUE(type) (((const type *)c.buffers[1])[c.at])

/* The value of an integer, or the units of a decimal. */
static inline int128 units_of(cell c) {
  switch (c.field->format[0]) {
  case 'c': return VALUE(int8_t);
  case 'C': return VALUE(uint8_t);
  case 's': return VALUE(int16_t);
  case 'S': return VALUE(uint16_t);
  case 'i': return VALUE(int32_t);
  case 'I': return VALUE(uint32_t);
  case 'l': return VALUE(int64_t);
  case 'L': return VALUE(uint64_t);
  }
  int128 units; /* the buffer is aligned to only 8 bytes */
  memcpy(&units, (const char *)c.buffers[1] + c.at * (int64_t)sizeof units, sizeof units);
  return units;
}

static inline int is_exact(nx_type type) { return type == NX_TYPE_INT || type == NX_TYPE_UINT || type == NX_TYPE_DECIMAL; }

/* The nearest double of any number. */
static inline double double_of(cell c) {
  if (c.field->type == NX_TYPE_DECIMAL) return decimal_double(units_of(c), c.field->scale);
  if (c.field->type == NX_TYPE_UINT) return (double)VALUE(uint64_t);
  if (c.field->type == NX_TYPE_INT) return (double)(int64_t)units_of(c);
  return c.field->width == sizeof(float) ? VALUE(float) : VALUE(double);
}

static inline const char *bytes_of(cell c, size_t *size) {
  const int32_t *offsets = &VALUE(int32_t);
  if (size) *size = (size_t)(offsets[1] - offsets[0]);
  return (const char *)c.buffers[2] + offsets[0];
}

/* ---- accessors without a status ---- */

int nx_batch_null(const nx_batch *b, int32_t column, int64_t row) { return find(b, column, row).state; }

int64_t nx_batch_int(const nx_batch *b, int32_t column, int64_t row) {
  const cell c = find(b, column, row);
  switch (type_of(c)) {
  case NX_TYPE_BOOL: return bit_at(c.buffers[1], c.at);
  case NX_TYPE_INT:
  case NX_TYPE_UINT: return (int64_t)units_of(c);
  case NX_TYPE_DATE: return VALUE(int32_t);
  case NX_TYPE_TIME:
  case NX_TYPE_TIMESTAMP: return VALUE(int64_t);
  }
  return 0;
}

double nx_batch_float(const nx_batch *b, int32_t column, int64_t row) {
  const cell c = find(b, column, row);
  return type_of(c) == NX_TYPE_DOUBLE || is_exact(type_of(c)) ? double_of(c) : 0;
}

const char *nx_batch_bytes(const nx_batch *b, int32_t column, int64_t row, size_t *size) {
  const cell c = find(b, column, row);
  if (size) *size = 0;
  return type_of(c) == NX_TYPE_TEXT || type_of(c) == NX_TYPE_BYTES ? bytes_of(c, size) : nullptr;
}

/* ---- accessors with a status ---- */

/* Sets of types. */
#define TYPE(name) (1u << NX_TYPE_##name)
#define EXACT (TYPE(INT) | TYPE(UINT) | TYPE(DECIMAL))

/* Returns NX_OK if an existing cell has a value of an accepted type. The type is checked first, so that a mistake also shows in rows of
 * nulls. */
static inline nx_status check_cell(const char *function, cell c, unsigned accepted, nx_error **err) {
  if (!(accepted >> c.field->type & 1))
    return error_new(&problem_type, err, "%s: column %s has the type %s", function, c.field->name, nx_type_name(c.field->type));
  if (c.state == CELL_WITHHELD) return error_new(&problem_withheld, err, "%s: column %s is sensitive", function, c.field->name);
  return c.state == CELL_NULL ? NX_NULL : NX_OK;
}

/* Begins an accessor, and declares its cell c. */
#define GET(accepted)                                                                        \
  ENTER(b, KIND_BATCH, "the batch");                                                         \
  NEED(out);                                                                                 \
  const cell c = find(b, column, row);                                                       \
  if (!c.field) return error_argument(__func__, "the column or row", "does not exist", err); \
  TRY(check_cell(__func__, c, accepted, err))

static nx_status out_of_range(const char *function, cell c, nx_error **err) {
  return error_new(&problem_range, err, "%s: the result cannot hold this value of column %s exactly", function, c.field->name);
}

/* Returns 1 if an exact number is whole and within inclusive bounds. */
static inline int whole_number(cell c, int128 least, int128 greatest, int128 *out) {
  *out = units_of(c);
  if (c.field->scale && !decimal_rescale(out, c.field->scale, 0)) return 0;
  return least <= *out && *out <= greatest;
}

nx_status nx_batch_get_bool(const nx_batch *b, int32_t column, int64_t row, int *out, nx_error **err) {
  GET(TYPE(BOOL));
  *out = bit_at(c.buffers[1], c.at);
  return NX_OK;
}

nx_status nx_batch_get_int(const nx_batch *b, int32_t column, int64_t row, int64_t *out, nx_error **err) {
  GET(EXACT);
  int128 value;
  if (!whole_number(c, INT64_MIN, INT64_MAX, &value)) return out_of_range(__func__, c, err);
  *out = (int64_t)value;
  return NX_OK;
}

nx_status nx_batch_get_uint(const nx_batch *b, int32_t column, int64_t row, uint64_t *out, nx_error **err) {
  GET(EXACT);
  int128 value;
  if (!whole_number(c, 0, UINT64_MAX, &value)) return out_of_range(__func__, c, err);
  *out = (uint64_t)value;
  return NX_OK;
}

nx_status nx_batch_get_double(const nx_batch *b, int32_t column, int64_t row, double *out, nx_error **err) {
  GET(EXACT | TYPE(DOUBLE));
  *out = double_of(c);
  return NX_OK;
}

nx_status nx_batch_get_decimal(const nx_batch *b, int32_t column, int64_t row, nx_decimal *out, nx_error **err) {
  GET(EXACT);
  *out = decimal_of(units_of(c), c.field->scale);
  return NX_OK;
}

nx_status nx_batch_get_text(const nx_batch *b, int32_t column, int64_t row, const char **out, size_t *size, nx_error **err) {
  if (out) *out = nullptr;
  GET(TYPE(TEXT));
  *out = bytes_of(c, size);
  return NX_OK;
}

nx_status nx_batch_get_bytes(const nx_batch *b, int32_t column, int64_t row, const void **out, size_t *size, nx_error **err) {
  if (out) *out = nullptr;
  GET(TYPE(BYTES) | TYPE(TEXT));
  *out = bytes_of(c, size);
  return NX_OK;
}

/* Unless a stream has native dates, a DATE arrives as the timestamp of its midnight. So the next two read both types. */

nx_status nx_batch_get_date(const nx_batch *b, int32_t column, int64_t row, int32_t *out, nx_error **err) {
  GET(TYPE(DATE) | TYPE(TIMESTAMP));
  if (c.field->type == NX_TYPE_DATE) *out = VALUE(int32_t);
  else if (VALUE(int64_t) % DAY_NS == 0) *out = (int32_t)(VALUE(int64_t) / DAY_NS);
  else return out_of_range(__func__, c, err);
  return NX_OK;
}

nx_status nx_batch_get_timestamp(const nx_batch *b, int32_t column, int64_t row, int64_t *out, nx_error **err) {
  GET(TYPE(DATE) | TYPE(TIMESTAMP));
  int64_t ns;
  if (c.field->type == NX_TYPE_TIMESTAMP) ns = VALUE(int64_t);
  else if (ckd_mul(&ns, VALUE(int32_t), DAY_NS)) return out_of_range(__func__, c, err);
  *out = ns;
  return NX_OK;
}

nx_status nx_batch_get_time(const nx_batch *b, int32_t column, int64_t row, int64_t *out, nx_error **err) {
  GET(TYPE(TIME));
  int64_t ns;
  if (ckd_mul(&ns, VALUE(int64_t), 1000)) return out_of_range(__func__, c, err);
  *out = ns;
  return NX_OK;
}

nx_status nx_batch_get_interval(const nx_batch *b, int32_t column, int64_t row, nx_interval *out, nx_error **err) {
  GET(TYPE(INTERVAL));
  *out = VALUE(nx_interval);
  return NX_OK;
}

nx_status nx_batch_get_nested(const nx_batch *b, int32_t column, int64_t row, nx_batch **out, nx_error **err) {
  if (out) *out = nullptr;
  GET(TYPE(LIST) | TYPE(STRUCT) | TYPE(MAP));
  nx_batch *parts = batch_new(b->bundle, 0);
  if (!parts) return error_constant(NX_ERR_MEMORY, err);
  parts->lost = 0;
  parts->key = nullptr;

  /* The new batch is a window on the child vectors. A struct has one row in them, and a list as many as it has elements. */
  const field *parent = c.field;
  if (parent->type == NX_TYPE_STRUCT) {
    parts->first = c.at;
    parts->rows = 1;
  } else if (parent->width) {
    parts->first = c.at * parent->width;
    parts->rows = parent->width;
  } else {
    const int32_t *offsets = &VALUE(int32_t);
    parts->first = offsets[0];
    parts->rows = offsets[1] - offsets[0];
  }

  /* The elements of a map are structs of a key and a value, which become two columns. */
  if (parent->type == NX_TYPE_MAP) {
    parts->first += b->bundle->vectors[parent->child].offset;
    parent = &b->bundle->layout->fields[parent->child];
  }
  parts->first_field = parent->child;
  parts->columns = parent->children;
  *out = parts;
  return NX_OK;
}
