/* SPDX-License-Identifier: Apache-2.0
 * The parts of the Python package's Arrow support that cannot be ctypes callbacks: consumers release structures on any
 * thread, while an exception is pending, and after the interpreter has ended. It also has the loops that run for each send.
 *
 * A function that allocates returns 0 or ENOMEM. After a failure the caller still releases what it passed. */
#include <nervix/nervix.h>

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* From Python's stable ABI. Declaring them here lets the package build without Python's headers. */
typedef struct PyObject PyObject;
PyObject *PyCapsule_New(void *pointer, const char *name, void (*destructor)(PyObject *));
void *PyCapsule_GetPointer(PyObject *capsule, const char *name);
const char *PyCapsule_GetName(PyObject *capsule);
PyObject *PyErr_NoMemory(void);

#define RELEASE(p)                     \
  do {                                 \
    if ((p)->release) (p)->release(p); \
  } while (0)

enum { SCHEMA, ARRAY, STREAM };
static const char *const capsule_names[] = {"arrow_schema", "arrow_array", "arrow_array_stream"};

typedef union capsule_content {
  struct ArrowSchema schema;
  struct ArrowArray array;
  struct ArrowArrayStream stream;
} capsule_content;

static void destroy_capsule(PyObject *capsule) {
  const char *name = PyCapsule_GetName(capsule);
  capsule_content *content = PyCapsule_GetPointer(capsule, name);
  if (name == capsule_names[SCHEMA]) RELEASE(&content->schema);
  if (name == capsule_names[ARRAY]) RELEASE(&content->array);
  if (name == capsule_names[STREAM]) RELEASE(&content->stream);
  free(content);
}

/* Returns a capsule that owns a zeroed structure, or NULL with an exception set. */
PyObject *capsule_new(int kind) {
  capsule_content *content = calloc(1, sizeof *content);
  if (!content) return PyErr_NoMemory();
  PyObject *capsule = PyCapsule_New(content, capsule_names[kind], destroy_capsule);
  if (!capsule) free(content);
  return capsule;
}

void *capsule_pointer(PyObject *capsule, int kind) { return PyCapsule_GetPointer(capsule, capsule_names[kind]); }

/* Returns one block with count pointers, followed by the zeroed structures that they point to. */
static void *new_children(int64_t count, size_t size) {
  void **pointers = calloc((size_t)count + 1, sizeof *pointers + size);
  for (int64_t i = 0; pointers && i < count; i++) pointers[i] = (char *)(pointers + count) + (size_t)i * size;
  return pointers;
}

static void release_schema(struct ArrowSchema *s) {
  for (int64_t i = 0; s->children && i < s->n_children; i++) RELEASE(s->children[i]);
  free(s->children);
  free((void *)s->format);
  free((void *)s->name);
  s->release = NULL;
}

/* Initializes a schema whose children the caller initializes next. */
int schema_init(struct ArrowSchema *s, const char *format, const char *name, int64_t flags, int64_t children) {
  *s = (struct ArrowSchema){.flags = flags, .n_children = children, .release = release_schema};
  s->format = strdup(format);
  s->name = strdup(name);
  s->children = new_children(children, sizeof *s);
  return s->format && s->name && s->children ? 0 : ENOMEM;
}

static int copy_schema(const struct ArrowSchema *from, struct ArrowSchema *to) {
  int failure = schema_init(to, from->format, from->name, from->flags, from->n_children);
  to->metadata = from->metadata; /* libnervix has only static metadata */
  for (int64_t i = 0; !failure && i < from->n_children; i++) failure = copy_schema(from->children[i], to->children[i]);
  if (failure) release_schema(to);
  return failure;
}

/* Reports whether an array of the type source can be read as one of the type target. */
int schema_matches(const struct ArrowSchema *target, const struct ArrowSchema *source) {
  if (source->dictionary || source->n_children != target->n_children) return 0;
  /* A time zone does not change the values, and 128 bits is the default width of a decimal. */
  const char kind = target->format[0];
  const size_t length = strlen(!strncmp(target->format, "tsn:", 4) ? "tsn:" : target->format);
  if (strncmp(target->format, source->format, length)) return 0;
  const char *rest = source->format + length;
  if (*rest && kind != 't' && strcmp(rest, ",128")) return 0;

  const int is_struct = !strcmp(target->format, "+s");
  for (int64_t i = 0; i < target->n_children; i++) {
    const struct ArrowSchema *want = target->children[i], *got = source->children[i];
    if (is_struct && (!got->name || strcmp(want->name, got->name))) return 0;
    if (!schema_matches(want, got)) return 0;
  }
  return 1;
}

static void release_array(struct ArrowArray *a) {
  for (int64_t i = 0; a->children && i < a->n_children; i++) RELEASE(a->children[i]);
  for (int64_t i = 0; i < a->n_buffers; i++) free((void *)a->buffers[i]);
  free(a->children);
  free(a->buffers);
  a->release = NULL;
}

/* Initializes an array without buffers, whose children the caller initializes next. A child whose release is NULL is
 * borrowed. */
int array_init(struct ArrowArray *a, int64_t length, int64_t children) {
  *a = (struct ArrowArray){.length = length, .n_children = children, .release = release_array};
  a->buffers = calloc(3, sizeof *a->buffers);
  a->children = new_children(children, sizeof *a);
  return a->buffers && a->children ? 0 : ENOMEM;
}

/* Appends a copy of data to the buffers, of which an array has at most three. NULL appends an absent buffer. */
int array_add_buffer(struct ArrowArray *a, const void *data, int64_t size) {
  void *copy = NULL;
  if (data) {
    copy = malloc((size_t)size + 1);
    if (!copy) return ENOMEM;
    memcpy(copy, data, (size_t)size);
  }
  a->buffers[a->n_buffers++] = copy;
  return 0;
}

/* The release callback of a shallow copy. */
void array_release_borrowed(struct ArrowArray *a) { a->release = NULL; }

/* Returns the size and the address of value i of an array of views, or of one with 64-bit offsets. */
static int64_t string_at(const struct ArrowArray *a, int views, int64_t i, const char **data) {
  const uint8_t *validity = a->buffers[0];
  if (a->null_count && validity && !(validity[i / 8] >> (i % 8) & 1)) return 0;
  if (!views) {
    const int64_t *offsets = (const int64_t *)a->buffers[1] + i;
    *data = (const char *)a->buffers[2] + offsets[0];
    return offsets[1] - offsets[0];
  }
  /* A view is a size, then either up to 12 bytes or a prefix, a buffer index and an offset. */
  const int32_t *view = (const int32_t *)a->buffers[1] + 4 * i;
  *data = view[0] <= 12 ? (const char *)(view + 1) : (const char *)a->buffers[2 + view[2]] + view[3];
  return view[0];
}

/* Appends 32-bit offsets and data for the strings of from, starting at the physical index first. Polars and pandas
 * export no plain strings, and this loop would dominate their sends in Python. It fails above 2 GiB. */
int array_add_strings(struct ArrowArray *a, const struct ArrowArray *from, int views, int64_t first) {
  const char *value = NULL;
  int64_t total = 0;
  for (int64_t i = 0; i < a->length; i++) total += string_at(from, views, first + i, &value);
  if (total > INT32_MAX) return ENOMEM;
  int32_t *offsets = calloc((size_t)a->length + 1, sizeof *offsets);
  char *data = malloc((size_t)total + 1);
  a->buffers[a->n_buffers++] = offsets;
  a->buffers[a->n_buffers++] = data;
  if (!offsets || !data) return ENOMEM;
  for (int64_t i = 0; i < a->length; i++) {
    const int64_t size = string_at(from, views, first + i, &value);
    if (size > 0) memcpy(data + offsets[i], value, (size_t)size);
    offsets[i + 1] = offsets[i] + (int32_t)size;
  }
  return 0;
}

typedef struct single_batch {
  struct ArrowSchema schema;
  struct ArrowArray array;
} single_batch;

static int stream_schema(struct ArrowArrayStream *s, struct ArrowSchema *out) {
  const single_batch *batch = s->private_data;
  return copy_schema(&batch->schema, out);
}

static int stream_next(struct ArrowArrayStream *s, struct ArrowArray *out) {
  single_batch *batch = s->private_data;
  *out = batch->array;
  batch->array.release = NULL; /* marks the end of the stream for the next call */
  return 0;
}

static const char *stream_error(struct ArrowArrayStream *s) {
  (void)s;
  return "out of memory";
}

static void release_stream(struct ArrowArrayStream *s) {
  single_batch *batch = s->private_data;
  RELEASE(&batch->schema);
  RELEASE(&batch->array);
  free(batch);
  s->release = NULL;
}

/* Moves schema and array into a stream of one batch. */
int stream_init(struct ArrowArrayStream *s, struct ArrowSchema *schema, struct ArrowArray *array) {
  single_batch *batch = malloc(sizeof *batch);
  if (!batch) return ENOMEM;
  *batch = (single_batch){*schema, *array};
  schema->release = NULL;
  array->release = NULL;
  *s = (struct ArrowArrayStream){stream_schema, stream_next, stream_error, release_stream, batch};
  return 0;
}
