#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs a test binary that has the race detector; for `go test -race -exec`.
#
# In Go 1.26, all timers of a synctest bubble share one context of the detector. If two threads fire
# timers at once, the binary crashes with "ThreadSanitizer: CHECK failed" or SIGSEGV
# (https://go.dev/issue/78156). One thread prevents that. The detector still finds races, because it
# looks for missing synchronization and not for simultaneous access.
if grep -qs '"testing/synctest"' ./*_test.go; then
  export GOMAXPROCS=1
fi
exec "$@"
