# SPDX-License-Identifier: Apache-2.0
"""Loads libnervix, and manages its objects, errors and blocking calls."""

import ctypes
import importlib
import math
import os
import select
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from ctypes import byref, c_char_p, c_int32, c_int64, c_uint64, c_void_p, py_object
from typing import Any

from ._errors import Error, Timeout, closed_error

OK, TIMEOUT, INTERRUPTED, DONE = range(4)

# The longest that a wait goes without checking for signals and for a close on another thread.
POLL_SECONDS = 0.1

_C_TYPES: dict[str, Any] = {
    "void": None,
    "int": c_int32,
    "i64": c_int64,
    "u64": c_uint64,
    "str": c_char_p,
    "ptr": c_void_p,
    "obj": py_object,
}

# Each line has a result, a name and parameters. These functions may block, so they release the GIL.
_BLOCKING = """
int nx_session_open ptr i64 ptr ptr
int nx_session_execute ptr str str str i64 ptr ptr
int nx_session_execute_with ptr str str str i64 ptr ptr
int nx_session_attach_clock ptr str i64 ptr
int nx_session_domain_clock ptr str ptr ptr
int nx_session_wait_logical ptr str u64 i64 i64 ptr
void nx_session_release ptr
int nx_query_open ptr str str str i64 ptr ptr
void nx_query_release ptr
int nx_appender_open ptr str str i64 ptr ptr
int nx_append_arrow ptr ptr ptr ptr
int nx_appender_commit ptr i64 ptr ptr
void nx_appender_release ptr
int nx_subscription_open ptr str str i64 ptr ptr
void nx_subscription_release ptr
int nx_producer_open ptr str str i64 ptr ptr
int nx_producer_send ptr ptr i64 ptr ptr
int nx_producer_next_outcome ptr i64 ptr ptr
void nx_producer_release ptr
int nx_consumer_open ptr str str i64 ptr ptr
void nx_consumer_release ptr
int nx_delivery_ack ptr i64 ptr
int nx_delivery_nack ptr i64 ptr
int nx_delivery_reject ptr str i64 ptr
"""

# These keep the GIL, because taking it back from a busy thread costs far more than the call.
# Those with a timeout are only called with 0.
_IMMEDIATE = """
str nx_error_code ptr
str nx_error_message ptr
str nx_error_report ptr
str nx_error_reference ptr
str nx_error_sqlstate ptr
int nx_error_retryable ptr
void nx_error_release ptr
void nx_session_interrupt ptr int
int nx_session_next_clock_event ptr i64 ptr ptr
int nx_session_clock_fd ptr
str nx_result_text ptr
str nx_result_json ptr
str nx_result_warnings ptr
int nx_result_already_existed ptr
void nx_result_release ptr
i64 nx_batch_rows ptr
i64 nx_batch_lost ptr
str nx_batch_relay ptr
str nx_batch_key ptr
int nx_batch_export ptr ptr ptr ptr
ptr nx_batch_retain ptr
void nx_batch_release ptr
int nx_query_schema ptr ptr ptr
int nx_query_next ptr i64 ptr ptr
int nx_session_take_notice ptr ptr ptr
int nx_query_warnings ptr ptr ptr
int nx_query_fd ptr
int nx_subscription_next ptr i64 ptr ptr
int nx_subscription_next_merged ptr i64 ptr ptr
int nx_subscription_warnings ptr ptr ptr
int nx_subscription_fd ptr
int nx_appender_schema ptr ptr ptr
int nx_producer_schema ptr ptr ptr
u64 nx_outcome_batch ptr
int nx_outcome_kind ptr
ptr nx_outcome_error ptr
void nx_outcome_release ptr
int nx_consumer_next ptr i64 ptr ptr
int nx_consumer_fd ptr
ptr nx_delivery_batch ptr
str nx_delivery_id ptr
int nx_delivery_attempt ptr
i64 nx_delivery_time_ns ptr
i64 nx_delivery_left_ns ptr
void nx_delivery_release ptr
int nx_clock_event_kind ptr
str nx_clock_event_domain ptr
u64 nx_clock_event_generation ptr
int nx_clock_event_state ptr
int nx_clock_event_tick ptr ptr
str nx_clock_event_refusal ptr ptr
void nx_clock_event_release ptr
str nx_domain_clock_domain ptr
u64 nx_domain_clock_generation ptr
int nx_domain_clock_state ptr
int nx_domain_clock_interrupted ptr
int nx_domain_clock_mapping ptr ptr
int nx_domain_clock_tick ptr ptr
int nx_domain_clock_logical_at ptr i64 ptr ptr
int nx_domain_clock_logical_by_tick ptr ptr ptr
int nx_domain_clock_admits ptr i64 ptr u64 ptr ptr
void nx_domain_clock_release ptr
"""

_HELPER = """
obj capsule_new int
ptr capsule_pointer obj int
int schema_init ptr str str i64 i64
int schema_matches ptr ptr
int array_init ptr i64 i64
int array_add_buffer ptr str i64
int array_add_strings ptr ptr int i64
void array_release_borrowed ptr
int stream_init ptr ptr ptr
"""

# Reports that refer to the C interface get the Python counterpart.
_PYTHON_NAMES = {
    "nx_error_reference": "Error.reference",
    "nx_session_attach_clock": "Connection.clock",
    "nx_session_domain_clock": "Clock.generation",
    "nx_domain_clock_logical_at": "Clock.now",
    "nx_session_execute": "Connection.execute",
    "see nervix.h": "see help(nervix)",
    "settings are key, value, key, value, NULL": "see help(nervix.connect)",
}


class _Library:
    """The native functions. They load on first use, so that a process can fork between import and connect."""

    forked = False  # whether this process was forked after the libraries had loaded

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        directory = next(iter(importlib.import_module("nervix_libs").__path__))
        os.register_at_fork(after_in_child=lambda: setattr(self, "forked", True))
        self._declare(ctypes.CDLL(f"{directory}/libnervix.so"), _BLOCKING)
        self._declare(ctypes.PyDLL(f"{directory}/libnervix.so"), _IMMEDIATE)
        self._declare(ctypes.PyDLL(f"{directory}/arrow_helper.so"), _HELPER)
        return object.__getattribute__(self, name)

    def _declare(self, library: ctypes.CDLL, declarations: str) -> None:
        for line in declarations.strip().splitlines():
            result, name, *parameters = line.split()
            function = library[name]
            function.restype = _C_TYPES[result]
            function.argtypes = [_C_TYPES[p] for p in parameters]
            setattr(self, name, function)


lib = _Library()


def check_fork() -> None:
    """Raises in a forked child. Call it before taking a lock, which a thread of the parent may have held."""
    if lib.forked:
        raise Error(
            "library.forked",
            "this process was forked after nervix.connect(); "
            'fork before the first connection, or use the "spawn" start method of multiprocessing',
        )


class Owned(c_void_p):
    """An out parameter that releases its object when it is garbage collected."""

    def __init__(self, release: Callable[[int], None]) -> None:
        self._release = release

    def release(self) -> None:
        address, self.value = self.value, None
        if address:
            self._release(address)

    __del__ = release


class Handle:
    """A session or stream that can be closed while other threads use it.

    Every native call runs inside `with handle`. close() only turns new calls away, and the last user
    releases the object. So close() never waits for a call, and is safe in a signal handler.
    """

    def __init__(self, what: str, pointer: Owned) -> None:
        self.closed = False
        self._what = what
        self._pointer = pointer
        self._users = 0
        self._lock = threading.RLock()

    def check(self) -> None:
        check_fork()
        if self.closed:
            raise closed_error(self._what)

    def __enter__(self) -> Owned:
        check_fork()
        with self._lock:
            if self.closed:
                raise closed_error(self._what)
            self._users += 1
        return self._pointer

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._users -= 1
            if self.closed and not self._users:
                self._pointer.release()

    def close(self) -> None:
        if lib.forked:
            return
        with self._lock:
            self.closed = True
            if not self._users:
                self._pointer.release()


class Deadline:
    """The end of a timeout in seconds."""

    def __init__(self, timeout: float | None) -> None:
        if timeout is not None and not timeout >= 0:
            raise Error("argument.invalid", "timeout must be None or at least 0 seconds")
        self._end = math.inf if timeout is None else time.monotonic() + timeout

    def left_ns(self) -> int:
        """Returns the remaining time as a timeout of libnervix, in which -1 means no limit."""
        left = max(self._end - time.monotonic(), 0) * 1e9
        return int(left) if left < 2**62 else -1

    def next_wait(self) -> float:
        """Returns the seconds to wait before checking again, or raises Timeout."""
        left = self._end - time.monotonic()
        if left <= 0:
            raise Timeout
        return min(left, POLL_SECONDS)


def to_c(name: str, value: str | None) -> bytes | None:
    """Encodes the argument called name. libnervix rejects the encoding of a lone surrogate."""
    if value is None:
        return None
    if not isinstance(value, str):
        raise TypeError(f"{name} must be a str, not {type(value).__name__}")
    if "\0" in value:
        raise Error("argument.invalid", f"{name} contains a NUL character")
    return value.encode(errors="surrogatepass")


def from_c(value: bytes | None) -> str:
    return (value or b"").decode(errors="replace")


def read_error(pointer: c_void_p | int) -> Error:
    report = from_c(lib.nx_error_report(pointer)).rstrip()
    for c_name, python_name in _PYTHON_NAMES.items():
        report = report.replace(c_name, python_name)
    error = Error(from_c(lib.nx_error_code(pointer)), from_c(lib.nx_error_message(pointer)), report)
    error.retryable = bool(lib.nx_error_retryable(pointer))
    error.sqlstate = from_c(lib.nx_error_sqlstate(pointer)) or None
    error.reference = from_c(lib.nx_error_reference(pointer)) or None
    return error


def attempt(function: Callable[..., int], *arguments: object) -> bool:
    """Calls a function whose last parameter is the error. Returns False if it timed out."""
    error = c_void_p()
    status = function(*arguments, byref(error))
    if status in (OK, TIMEOUT, DONE):
        return status != TIMEOUT
    if status == INTERRUPTED:  # only Connection.close interrupts a session
        raise closed_error("connection")
    try:
        check_fork()
        raise read_error(error)
    finally:
        lib.nx_error_release(error)


def call(function: Callable[..., int], *arguments: object) -> None:
    if not attempt(function, *arguments):
        raise Timeout


def receive(
    handle: Handle, take: Callable[..., int], get_fd: Callable[..., int], out: Owned, deadline: Deadline
) -> None:
    """Stores the next item of a stream in out.

    It waits in poll instead of in take, so that Ctrl-C does not discard an item that arrives after it.
    """
    with handle as pointer:
        while not attempt(take, pointer, 0, byref(out)):
            poller = select.poll()
            poller.register(get_fd(pointer), select.POLLIN)
            poller.poll(deadline.next_wait() * 1000)
            handle.check()


def interruptible[T](request: Callable[[], T], poll: Callable[[], None] = lambda: None) -> T:
    """Runs a request so that signal handlers can run meanwhile. After Ctrl-C it completes in the background.

    A short native timeout would cancel the request, and nx_session_interrupt would also cancel those of
    other threads. So the main thread, which alone handles signals, delegates the call. It calls poll while it waits.
    """
    check_fork()
    if threading.current_thread() is not threading.main_thread():
        return request()
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(request())
        except BaseException as error:
            future.set_exception(error)

    worker = threading.Thread(target=run, name="nervix request", daemon=True)
    try:
        worker.start()
    except RuntimeError:  # no thread can start while the interpreter exits
        return request()
    worker.join(POLL_SECONDS)
    while worker.is_alive():
        poll()
        worker.join(POLL_SECONDS)
    return future.result()
