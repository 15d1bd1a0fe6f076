/* SPDX-License-Identifier: Apache-2.0
 * Loses errors on purpose: the suppressions for valgrind must not hide that. They must hide the storage of a thread that still
 * runs, whoever made it: the runtime's threads inherit that of the host's. */
#include "check.h"

#include <pthread.h>

static void *linger(void *none) {
  while (pause()) continue;
  return none;
}

int main(void) {
  nx_session *s;
  for (int i = 0; i < 20; i++) nx_session_open(SETTINGS("unknown", ""), 0, &s, &err);
  pthread_t thread;
  return pthread_create(&thread, NULL, linger, NULL);
}
