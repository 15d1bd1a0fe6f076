/* SPDX-License-Identifier: Apache-2.0
 * The errors that are made without entering Go. Their codes are in the catalogue of host/kernel/fault. */
#include "objects.h"

#include <stdarg.h>
#include <stdio.h>

#define REPORT(code, message, hint) "error[" code "]: " message "\n  hint: " hint "\n"
#define CONSTANT(status, code, message, hint) \
  {{.kind = KIND_ERROR},                      \
   status,                                    \
   status == NX_ERR_MEMORY,                   \
   code,                                      \
   message,                                   \
   REPORT(code, message, hint),               \
   nullptr,                                   \
   status == NX_ERR_MEMORY ? "53200" : "XX000"}

static nx_error forked =
    CONSTANT(NX_ERR_FORKED, "library.forked", "this process was forked after nx_session_open, and cannot use libnervix",
             "fork before the first nx_session_open, or call exec in the child");
static nx_error internal = CONSTANT(NX_ERR_INTERNAL, "library.internal", "libnervix met a defect and takes no more calls",
                                    "restart the process, and report the stack trace printed on standard error");
static nx_error memory = CONSTANT(NX_ERR_MEMORY, "library.memory", "there is no memory for the answer",
                                  "release objects that are no longer needed; a statement may have taken effect");

nx_status error_constant(nx_status status, nx_error **err) {
  if (err) *err = status == NX_ERR_FORKED ? &forked : status == NX_ERR_MEMORY ? &memory : &internal;
  return status;
}

static const problem problem_argument = {NX_ERR_ARGUMENT, "argument.invalid", "22023", "see nervix.h for the valid arguments"};
const problem problem_type = {NX_ERR_TYPE, "sql.type", "42804", "use the function for the column's type"};
const problem problem_range = {NX_ERR_RANGE, "value.range", "22003", "use a wider type, or round the value first"};
const problem problem_null = {NX_ERR_SCHEMA, "write.null", "23502", "append a value"};
const problem problem_shape = {NX_ERR_SCHEMA, "batch.invalid", "22000", "append one value for each column, and then end the row"};
const problem problem_withheld = {NX_ERR_REFUSED, "user.denied", "42501", "the node withholds its values; leave the column out"};

nx_status error_new(const problem *kind, nx_error **err, const char *format, ...) {
  enum { MESSAGE_ROOM = 512, REPORT_ROOM = 768 }; /* for literals of this library, and the name of a column */
  if (!err) return kind->status;
  nx_error *e = object_new(KIND_ERROR, sizeof *e, MESSAGE_ROOM + REPORT_ROOM);
  if (!e) return error_constant(NX_ERR_MEMORY, err);
  char message[MESSAGE_ROOM];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(message, sizeof message, format, arguments);
  va_end(arguments);

  char *report = e->head.texts + MESSAGE_ROOM;
  snprintf(e->head.texts, MESSAGE_ROOM, "%s", message);
  snprintf(report, REPORT_ROOM, REPORT("%s", "%s", "%s"), kind->code, message, kind->hint);
  e->status = kind->status;
  e->code = kind->code;
  e->sqlstate = kind->sqlstate;
  e->message = e->head.texts;
  e->report = report;
  *err = e;
  return kind->status;
}

nx_status error_argument(const char *function, const char *argument, const char *defect, nx_error **err) {
  return error_new(&problem_argument, err, "%s: %s %s", function, argument, defect);
}
