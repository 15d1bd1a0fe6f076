// SPDX-License-Identifier: Apache-2.0

// Command capi is libnervix, the C library over package client. CMakeLists.txt builds it with -buildmode=c-shared; include/nervix/nervix.h is
// its contract and docs/reference/clients/c-api.md its guide.
//
// A call goes from nervix.c through exports.go to a session. Objects are C structures (objects.h) that Go fills once and C reads. No Go
// pointer reaches C: sessions, streams and received rows are found by number.
package main

// #cgo CFLAGS: -std=gnu23 -Wall
// #cgo LDFLAGS: -Wl,--wrap=x_cgo_sys_thread_create
// #include "objects.h"
import "C"

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"unsafe"

	"github.com/nervix-go/nervix/capi/internal/settings"
)

// library ends with the first panic, and every wait with it.
var library, breakLibrary = context.WithCancel(context.Background())

func init() {
	log.SetOutput(io.Discard) // quic-go gives advice on socket buffers, and standard error is the host's
	limitRuntime(settings.DefaultRuntime)
	C.process_runtime_ready()
}

func main() {}

func limitRuntime(r settings.Runtime) {
	if r.Processors > 0 {
		runtime.GOMAXPROCS(r.Processors)
	}
	if r.MemoryLimit > 0 {
		debug.SetMemoryLimit(r.MemoryLimit)
	}
}

// guard runs work, and keeps a panic from ending the host. It is around every export and every goroutine.
func guard(work func()) {
	defer func() {
		if p := recover(); p != nil && atomic.CompareAndSwapInt32((*int32)(unsafe.Pointer(&C.process_refusal)), C.NX_OK, C.NX_ERR_INTERNAL) {
			breakLibrary()
			fmt.Fprintf(os.Stderr, "libnervix: panic: %v\n%s", p, debug.Stack())
		}
	}()
	work()
}

// answer runs the body of an export under the guard, and turns its error into a status and an nx_error.
func answer(err **C.nx_error, body func() error) C.nx_status {
	status := C.nx_status(C.NX_ERR_INTERNAL)
	guard(func() {
		switch failed := body(); {
		case failed == nil:
			status = C.NX_OK
		case library.Err() == nil:
			status = failureOf(failed).give(err)
		}
	})
	if status == C.NX_ERR_INTERNAL {
		return C.error_constant(status, err)
	}
	return status
}
