/* SPDX-License-Identifier: Apache-2.0
 * Loses errors on purpose: the suppressions for valgrind must not hide that. */
#include "check.h"

int main(void) {
  nx_session *s;
  for (int i = 0; i < 20; i++) nx_session_open(SETTINGS("unknown", ""), 0, &s, &err);
  return 0;
}
