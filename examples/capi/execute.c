/* SPDX-License-Identifier: Apache-2.0
 * Sends each argument as a statement; prints results, or the error with its caret.
 *
 *   execute "CREATE DOMAIN shop" "USE shop" "SHOW INGESTORS"
 */
#include <nervix/nervix.h>
#include <stdio.h>

int main(int argc, char **argv) {
  if (argc < 2) {
    fputs("usage: execute STATEMENT...\n", stderr);
    return 2;
  }
  nx_session *session;
  nx_error *error;
  nx_status status = nx_session_open(NULL, NX_FOREVER, &session, &error); /* NULL: use the context file */
  for (int i = 1; i < argc && status == NX_OK; i++) {
    nx_result *result;
    status = nx_session_execute(session, NULL, argv[i], NULL, 60 * NX_SECOND, &result, &error);
    if (status == NX_OK) puts(nx_result_text(result));
    nx_result_release(result);
  }
  if (status == NX_TIMEOUT) fputs("timed out; the statement had no effect\n", stderr);
  if (status < 0) fputs(nx_error_report(error), stderr);
  nx_error_release(error);
  nx_session_release(session);
  return status != NX_OK;
}
