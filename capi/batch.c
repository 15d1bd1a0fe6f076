/* SPDX-License-Identifier: Apache-2.0
 * Batches: their life, their JSON text and their export through the Arrow C data interface. */
#include "_cgo_export.h"
#include "guards.h"
#include "memcheck.h"
#include "rows.h"

#include <stdlib.h>

alignas(64) const int64_t rows_nothing[8];

/* Rows are allocated on a thread of Go, read by the host, and freed by either. */
static char handover;

void *rows_allocate(size_t size) {
  void *p;
  if (posix_memalign(&p, 64, size)) return nullptr;
  sanitizer_release(&handover);
  return p;
}

void rows_free(void *p) {
  sanitizer_acquire(&handover);
  free(p);
}

void bundle_adopt(bundle *u, layout *l) {
  defined_object(&u);
  defined_bytes(u->data, u->data_size);
  sanitizer_acquire(&handover);
  u->layout = object_retain(l, KIND_LAYOUT);
}

void bundle_release(bundle *u) {
  if (!object_drop(u, KIND_BUNDLE) || process_forked()) return;
  sanitizer_release(&handover);
  goReleaseRows(u->number);
  rows_free(u->json);
  release(u->layout, KIND_LAYOUT);
  object_retire(u);
}

nx_batch *batch_new(bundle *u, int64_t run_index) {
  /* With many keys this runs for every row. object_new uses calloc, which bypasses glibc's per-thread cache. */
  nx_batch *b = malloc(sizeof *b);
  if (!b) return nullptr;
  const run *r = &u->runs[run_index];
  const int64_t first = run_index ? r[-1].end : 0;
  *b = (nx_batch){.head = {.kind = KIND_BATCH, .references = 1, .size = sizeof *b},
                  .bundle = object_retain(u, KIND_BUNDLE),
                  .columns = u->layout->columns,
                  .first = first,
                  .rows = r->end - first,
                  .lost = run_index ? 0 : u->lost,
                  .key = r->key ? u->head.texts + r->key : nullptr};
  return b;
}

nx_batch *nx_batch_retain(const nx_batch *b) { return object_retain(b, KIND_BATCH); }

void nx_batch_release(nx_batch *b) {
  if (!object_drop(b, KIND_BATCH)) return;
  bundle_release(b->bundle);
  object_retire(b);
}

int64_t nx_batch_rows(const nx_batch *b) { return object_is(b, KIND_BATCH) ? b->rows : 0; }
int64_t nx_batch_lost(const nx_batch *b) { return object_is(b, KIND_BATCH) ? b->lost : 0; }
const char *nx_batch_relay(const nx_batch *b) { return object_is(b, KIND_BATCH) ? b->bundle->relay : ""; }
const char *nx_batch_key(const nx_batch *b) { return object_is(b, KIND_BATCH) ? b->key : nullptr; }

const char *nx_batch_json(const nx_batch *b, int64_t row) {
  if (!object_is(b, KIND_BATCH) || b->first_field || row < 0 || row >= b->rows) return "";
  bundle *u = b->bundle;
  uint64_t *json = __atomic_load_n(&u->json, __ATOMIC_ACQUIRE);
  if (!json) {
    if (enter(nullptr) != NX_OK) return "";
    uint64_t *made = goRowsJSON(u->number);
    defined_bytes(&made, sizeof made);
    if (!made) return "";
    const size_t rows = u->runs[u->run_count - 1].end;
    defined_bytes(made + rows, sizeof *made);
    defined_bytes(made, made[rows]);
    if (__atomic_compare_exchange_n(&u->json, &json, made, 0, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE)) json = made;
    else rows_free(made); /* another thread was first */
  }
  sanitizer_acquire(&handover);
  return (const char *)json + json[b->first + row];
}

/* ---- export ----
 *
 * One block holds all children of an exported structure. Arrow lets a consumer move a child out and release it after
 * its parent, so the block counts the structures that are still live, and the last one frees it. */

typedef struct array_export {
  object head;
  bundle *bundle;
  const void *no_validity;
  struct ArrowArray nodes[]; /* followed by a pointer to each */
} array_export;

typedef struct schema_export {
  object head;
  layout *layout;
  struct ArrowSchema nodes[]; /* followed by a pointer to each */
} schema_export;

static void release_array(struct ArrowArray *a) {
  array_export *x = a->private_data;
  for (int64_t i = 0; i < a->n_children; i++)
    if (a->children[i]->release) a->children[i]->release(a->children[i]);
  a->release = nullptr;
  if (!object_drop(x, KIND_EXPORT)) return;
  bundle_release(x->bundle);
  free(x);
}

static void release_schema(struct ArrowSchema *s) {
  schema_export *x = s->private_data;
  for (int64_t i = 0; i < s->n_children; i++)
    if (s->children[i]->release) s->children[i]->release(s->children[i]);
  s->release = nullptr;
  if (!object_drop(x, KIND_EXPORT)) return;
  release(x->layout, KIND_LAYOUT);
  free(x);
}

static int64_t count_nulls(const void *validity, int64_t offset, int64_t length) {
  if (!validity) return 0;
  int64_t nulls = length, i = offset;
  for (const int64_t end = offset + length; i < end;) {
    const int whole = i % 8 == 0 && end - i >= 8;
    nulls -= whole ? __builtin_popcount(((const uint8_t *)validity)[i / 8]) : bit_at(validity, i);
    i += whole ? 8 : 1;
  }
  return nulls;
}

static nx_status export_array(const nx_batch *b, struct ArrowArray *out, nx_error **err) {
  const layout *l = b->bundle->layout;
  array_export *x = object_new(KIND_EXPORT, sizeof *x + (size_t)l->count * (sizeof *x->nodes + sizeof(void *)), 0);
  if (!x) return error_constant(NX_ERR_MEMORY, err);
  x->head.references += (uint32_t)l->count;
  x->bundle = object_retain(b->bundle, KIND_BUNDLE);
  struct ArrowArray **pointers = (struct ArrowArray **)(x->nodes + l->count);
  for (int32_t i = 0; i < l->count; i++) {
    const field *f = &l->fields[i];
    vector *v = &b->bundle->vectors[i];
    struct ArrowArray *a = pointers[i] = &x->nodes[i];
    a->length = i < l->columns ? b->rows : v->length;
    a->offset = i < l->columns ? v->offset + b->first : v->offset;
    a->null_count = count_nulls(v->buffers[0], a->offset, a->length);
    a->n_buffers = field_buffers(f);
    a->buffers = v->buffers;
    a->n_children = f->children;
    a->children = f->child ? &pointers[f->child] : nullptr;
    a->release = release_array;
    a->private_data = x;
  }
  *out = (struct ArrowArray){b->rows, 0, 0, 1, l->columns, &x->no_validity, pointers, nullptr, release_array, x};
  return NX_OK;
}

nx_status layout_export(layout *l, struct ArrowSchema *out, nx_error **err) {
  /* Arrow's encoding of metadata: the number of pairs, then each key and value after its length. */
  static const struct [[gnu::packed]] {
    int32_t pairs, key_size;
    char key[15];
    int32_t value_size;
    char value[4];
  } withheld = {1, 15, {'n', 'e', 'r', 'v', 'i', 'x', '.', 'w', 'i', 't', 'h', 'h', 'e', 'l', 'd'}, 4, {'t', 'r', 'u', 'e'}};
  schema_export *x = object_new(KIND_EXPORT, sizeof *x + (size_t)l->count * (sizeof *x->nodes + sizeof(void *)), 0);
  if (!x) return error_constant(NX_ERR_MEMORY, err);
  x->head.references += (uint32_t)l->count;
  x->layout = object_retain(l, KIND_LAYOUT);
  struct ArrowSchema **pointers = (struct ArrowSchema **)(x->nodes + l->count);
  for (int32_t i = 0; i < l->count; i++) {
    const field *f = &l->fields[i];
    struct ArrowSchema *s = pointers[i] = &x->nodes[i];
    s->format = f->format;
    s->name = f->name;
    s->metadata = f->withheld ? (const char *)&withheld : nullptr;
    s->flags = f->nullable ? ARROW_FLAG_NULLABLE : 0;
    s->n_children = f->children;
    s->children = f->child ? &pointers[f->child] : nullptr;
    s->release = release_schema;
    s->private_data = x;
  }
  *out = (struct ArrowSchema){"+s", "", nullptr, 0, l->columns, pointers, nullptr, release_schema, x};
  return NX_OK;
}

nx_status nx_batch_export(const nx_batch *b, struct ArrowArray *array, struct ArrowSchema *schema, nx_error **err) {
  if (array) array->release = nullptr;
  if (schema) schema->release = nullptr;
  ENTER(b, KIND_BATCH, "the batch");
  if (b->first_field) return error_argument(__func__, "the batch", "has the parts of a nested value", err);
  if (array) TRY(export_array(b, array, err));
  const nx_status status = schema ? layout_export(b->bundle->layout, schema, err) : NX_OK;
  if (status != NX_OK && array) release_array(array);
  return status;
}
