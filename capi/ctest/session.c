/* SPDX-License-Identifier: Apache-2.0
 * Opening a session and executing statements, well and badly. */
#include "check.h"

#include <fcntl.h>

#define OPEN(...) open_patiently(SETTINGS(__VA_ARGS__), &s, &err)
#define EXECUTE(domain, statement, reference) nx_session_execute(s, domain, statement, reference, PATIENCE, &r, &err)

static int descriptors(void) {
  int count = 0;
  for (int fd = 0; fd < 256; fd++) count += fcntl(fd, F_GETFD) >= 0;
  return count;
}

static void opening(void) {
  nx_session *s;
  FAILS(OPEN("pasword", "hunter2"), NX_ERR_ARGUMENT, "setting.unknown", "\"password\"");
  FAILS(OPEN("host", "node"), NX_ERR_ARGUMENT, "setting.unknown", "\"server\"");
  FAILS(OPEN("memory_limit", "256"), NX_ERR_ARGUMENT, "setting.invalid", "counts bytes");
  FAILS(OPEN("user", ""), NX_ERR_AUTHENTICATION, "session.unauthenticated", "no user was specified");
  FAILS(OPEN("user"), NX_ERR_ARGUMENT, "setting.invalid", "it has no value");
  FAILS(OPEN("server", "localhost"), NX_ERR_ARGUMENT, "setting.invalid", "nervix://host:port");
  FAILS(OPEN("context", "missing\xff.json"), NX_ERR_ARGUMENT, "context.missing", "missing\\xff.json");
  CHECK(OPEN("context", "missing\xff.json") == NX_ERR_ARGUMENT);
  CHECK(strstr(nx_error_message(err), "missing\xef\xbf\xbd.json"));
  nx_error_release(err);
  err = NULL;
  FAILS(OPEN("password", "hunter2"), NX_ERR_AUTHENTICATION, "session.unauthenticated", "password");
  FAILS(OPEN("ca_pem", getenv("FOREIGN_CA")), NX_ERR_TLS, "session.tls", "certificate");
  NOTHING(nx_session_open(NULL, 0, &s, &err), NX_TIMEOUT);
  CHECK(!s);
  OK(OPEN("processors", "1", "memory_limit", "64MiB", "credit", "8MiB", "program", "test"));
  nx_session_release(s);
}

static void results(nx_session *s) {
  nx_result *r;
  for (int again = 0; again < 2; again++) {
    OK(EXECUTE(NULL, "CREATE IF NOT EXISTS DOMAIN shop", NULL));
    CHECK(strstr(nx_result_text(r), "shop") && !nx_result_json(r) && nx_result_already_existed(r) == again);
    nx_result_release(r);
  }
  OK(EXECUTE(NULL, "LIST DOMAINS", NULL));
  CHECK(strstr(nx_result_text(r), "shop") && strstr(nx_result_json(r), "\"shop\""));
  nx_result_release(r);
  FAILS(EXECUTE(NULL, "SHOW INGESTORS", NULL), NX_ERR_REFUSED, "domain.unselected", "");
  OK(EXECUTE("Shop", "SHOW INGESTORS", NULL));
  CHECK(nx_result_json(r));
  nx_result_release(r);
  FAILS(EXECUTE(NULL, "SHOW INGESTORS", NULL), NX_ERR_REFUSED, "domain.unselected", "");
  FAILS(nx_session_attach_clock(s, NULL, PATIENCE, &err), NX_ERR_ARGUMENT, "domain.unselected", "NULL");
  RUN(s, "use shop;");
  RUN(s, "BEGIN");
  FAILS(nx_session_attach_clock(s, NULL, PATIENCE, &err), NX_ERR_REFUSED, "session.in_transaction", "COMMIT");
  RUN(s, "CREATE SCHEMA item (id I64)");
  RUN(s, "COMMIT");
  RUN(s, "SHOW CREATE SCHEMA item");
}

static void refusals(nx_session *s) {
  nx_result *r;
  FAILS(EXECUTE(NULL, "CREATE\n RELAI x", NULL), NX_ERR_REFUSED, "syntax.unexpected", "2 |  RELAI x\n  |  ^^^^^\n");
  FAILS(EXECUTE(NULL, "CREATE USER a WITH PASWORD 'hunter2'", NULL), NX_ERR_REFUSED, "syntax.unexpected", "not shown");
  FAILS(EXECUTE(NULL, "", NULL), NX_ERR_REFUSED, "request.empty", "");
  FAILS(EXECUTE(NULL, "LIST\0 DOMAINS", NULL), NX_ERR_REFUSED, "syntax.unexpected", "DOMAINS");
  FAILS(EXECUTE(NULL, "LIST \xc3(", NULL), NX_ERR_ARGUMENT, "argument.invalid", "statement: invalid UTF-8 at byte 5");
  FAILS(EXECUTE("a\xff", "START", NULL), NX_ERR_ARGUMENT, "argument.invalid", "domain: invalid UTF-8 at byte 1");
  FAILS(EXECUTE(NULL, "START", "42"), NX_ERR_ARGUMENT, "argument.invalid", "UUIDv7");
  char *huge = memset(calloc(1, (4 << 20) + 1), 'x', 4 << 20);
  FAILS(EXECUTE(huge + (4 << 20) - 256, "START", NULL), NX_ERR_ARGUMENT, "argument.invalid", "255 bytes");
  FAILS(EXECUTE(NULL, huge, NULL), NX_ERR_REFUSED, "session.request_invalid", "4 MiB");
  free(huge);
  CHECK(EXECUTE(NULL, "CREATE DOMAIN shop", NULL) == NX_ERR_REFUSED && !r);
  CHECK(!nx_error_retryable(err) && strlen(nx_error_reference(err)) == 36);
  nx_error_release(err);
  CHECK(nx_session_execute(s, NULL, "CREATE DOMAIN shop", NULL, PATIENCE, NULL, NULL) == NX_ERR_REFUSED);
}

/* A timeout means that nothing happened; what was sent is uncertain, and its reference makes it take effect once. */
static void silence(nx_session *s) {
  nx_session *other;
  nx_error *doubt;
  nx_result *r;
  NOTHING(nx_session_execute(s, NULL, "CREATE DOMAIN late", NULL, 0, NULL, &err), NX_TIMEOUT);
  node("freeze");
  NOTHING(nx_session_open(NULL, 50 * MILLISECOND, &other, &err), NX_TIMEOUT);
  FAILS(nx_session_open(SETTINGS("connect_timeout", "50ms"), NX_FOREVER, &other, &err), NX_ERR_CONNECT, "cli.unreachable", "");
  NOTHING(nx_session_attach_clock(s, NULL, 50 * MILLISECOND, &err), NX_TIMEOUT);
  while (nx_session_execute(s, NULL, "CREATE DOMAIN late", NULL, 50 * MILLISECOND, NULL, &doubt) == NX_TIMEOUT) continue;
  CHECK(nx_error_status(doubt) == NX_ERR_UNCERTAIN && nx_error_retryable(doubt));
  node("thaw");
  for (int i = 0; i < 2; i++) OK(nx_session_execute(s, NULL, "CREATE DOMAIN late", nx_error_reference(doubt), NX_FOREVER, NULL, &err));
  nx_error_release(doubt);
  FAILS(EXECUTE(NULL, "CREATE DOMAIN late", NULL), NX_ERR_REFUSED, "domain.exists", "late");
  OK(nx_session_attach_clock(s, NULL, INT64_MAX, &err));
  node("freeze");
  nx_status status;
  while ((status = nx_session_detach_clock(s, NULL, 200 * MILLISECOND, &err)) == NX_TIMEOUT) continue;
  FAILS(status, NX_ERR_UNCERTAIN, "session.clock_detaching", "the detach continues");
  node("thaw");
  FAILS(nx_session_detach_clock(s, NULL, PATIENCE, &err), NX_ERR_REFUSED, "session.clock_not_attached", "shop");
}

int main(void) {
  SAME(nx_version(), NX_VERSION);
  nx_session *s = open_with(DEFAULTS);
  const int before = descriptors();
  opening();
  CHECK(descriptors() == before);
  results(s);
  refusals(s);
  silence(s);
  nx_session_release(s);
  node("kill");
  FAILS(nx_session_open(DEFAULTS, NX_FOREVER, &s, &err), NX_ERR_CONNECT, "cli.unreachable", "nothing listens");
  return 0;
}
