/* SPDX-License-Identifier: Apache-2.0
 * The library under dlopen: loading LIBNERVIX OTHER_GO_LIBRARY. It is not linked against either. */
#include "check.h"

#include <dlfcn.h>
#include <setjmp.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>

#define FROM(library, name) ((__typeof__(&name))dlsym(library, #name))
int other_work(int n);

static sigjmp_buf recovered;
static void recover(int number) { siglongjmp(recovered, number); }

static void use(const char *path, void *other) {
  void *lib = dlopen(path, RTLD_NOW | RTLD_LOCAL);
  nx_session *s;
  CHECK(lib && !dlsym(RTLD_DEFAULT, "nx_version"));
  for (int left = 5; FROM(lib, nx_session_open)(DEFAULTS, PATIENCE, &s, NULL) == NX_ERR_CONNECT; left--) CHECK(left);
  CHECK(s);
  for (int i = 0; i < 20; i++) {
    CHECK(FROM(lib, nx_session_execute)(s, NULL, "LIST DOMAINS", NULL, PATIENCE, NULL, NULL) == NX_OK);
    if (other) CHECK(FROM(other, other_work)(i) == 2 * i);
  }
  FROM(lib, nx_session_release)(s);
  CHECK(!dlclose(lib));
}

/* The limit of open files stays as the host set it, and reaching it is an error. */
static void few_descriptors(const char *path) {
  struct rlimit files;
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = 64;
  setrlimit(RLIMIT_NOFILE, &files);
  void *lib = dlopen(path, RTLD_NOW);
  nx_session *s;
  for (int i = 0; i < 64 && dup(0) >= 0; i++) continue;
  CHECK(FROM(lib, nx_session_open)(NULL, PATIENCE, &s, &err) == NX_ERR_MEMORY);
  SAME(FROM(lib, nx_error_code)(err), "library.descriptors");
  FROM(lib, nx_error_release)(err);
  CHECK(!getrlimit(RLIMIT_NOFILE, &files) && files.rlim_cur == 64);
  for (int fd = 32; fd < 64; fd++) close(fd);
}

int main(int argc, char **argv) {
  CHECK(argc == 3);
  const pid_t worker = fork();
  if (!worker) { /* loads after the fork, and after the other library */
    use(argv[1], dlopen(argv[2], RTLD_NOW | RTLD_GLOBAL));
    _exit(0);
  }
  int how;
  CHECK(waitpid(worker, &how, 0) == worker && how == 0);

  CHECK(!rename(getenv("NERVIX_CONTEXT"), "moved.json") && !unsetenv("NERVIX_CONTEXT") && !setenv("NERVIX_CONTEXT", "moved.json", 1));
  const struct sigaction before_loading = {.sa_handler = recover, .sa_flags = SA_ONSTACK};
  CHECK(!sigaction(SIGSEGV, &before_loading, NULL) && !sigaction(SIGUSR1, &before_loading, NULL));
  few_descriptors(argv[1]);
  for (int i = 0; i < 3; i++) use(argv[1], NULL);
  static volatile int *volatile nowhere = (int *)8;
  if (!sigsetjmp(recovered, 1)) return *nowhere | 1;
  if (!sigsetjmp(recovered, 1)) return raise(SIGUSR1) | 1;
  void *other = dlopen(argv[2], RTLD_NOW | RTLD_LOCAL);
  CHECK(other);
  use(argv[1], other);
  return 0;
}
