# SPDX-License-Identifier: Apache-2.0
"""Domain clocks."""

import ctypes
import struct
import time
from collections.abc import Callable
from ctypes import byref, c_int64, c_uint8
from datetime import datetime
from typing import Any, Literal, NamedTuple

from ._errors import Error
from ._native import Deadline, Handle, Owned, attempt, call, from_c, lib, to_c
from ._time import from_ns, to_ns

State = Literal["paced", "unpaced", "stopped", "uninstalled"]
EventKind = Literal["state", "tick", "interrupted", "refused", "ended"]

_STATES: dict[int, State] = {1: "paced", 2: "unpaced", 3: "stopped", 4: "uninstalled"}
_EVENT_KINDS: dict[int, EventKind] = {1: "state", 2: "tick", 3: "interrupted", 4: "refused", 5: "ended"}


class Tick(NamedTuple):
    """The start of a period of a paced clock. Times are nanoseconds since 1970, and ids count from 1."""

    generation: int
    id: int
    boundary_ns: int
    authority_utc_ns: int
    node_logical_ns: int


class ClockMapping(NamedTuple):
    """Domain time was logical_start_ns at the UTC wall_started_at_ns, and runs time_rate times as fast."""

    wall_started_at_ns: int
    logical_start_ns: int
    time_rate: float
    period_ns: int
    skew_ns: int


class ClockEvent(NamedTuple):
    """A change of an attached clock. Fields that do not apply to its kind are None."""

    kind: EventKind
    domain: str
    generation: int | None
    state: State | None
    tick: Tick | None
    refusal: str | None


def _read_structure(getter: Callable[..., int], source: Owned, layout: str) -> tuple[Any, ...] | None:
    buffer = ctypes.create_string_buffer(struct.calcsize(layout))
    return struct.unpack(layout, buffer) if getter(source, buffer) else None


def _read_tick(getter: Callable[..., int], source: Owned) -> Tick | None:
    fields = _read_structure(getter, source, "QQqqq")
    return Tick(*fields) if fields else None


def read_event(event: Owned) -> ClockEvent:
    return ClockEvent(
        kind=_EVENT_KINDS[lib.nx_clock_event_kind(event)],
        domain=from_c(lib.nx_clock_event_domain(event)),
        generation=lib.nx_clock_event_generation(event) or None,
        state=_STATES.get(lib.nx_clock_event_state(event)),
        tick=_read_tick(lib.nx_clock_event_tick, event),
        refusal=from_c(lib.nx_clock_event_refusal(event, byref(c_int64()))) or None,
    )


def _instant_ns(instant: datetime | int) -> int:
    try:
        return to_ns(instant)
    except ValueError as problem:
        raise Error("argument.invalid", str(problem)) from None


class Clock:
    """The live clock of a domain. Reading it needs no round trip. An int is nanoseconds since 1970."""

    def __init__(self, session: Handle, domain: str | None) -> None:
        self._session = session
        self._domain = to_c("domain", domain)
        self._domain = lib.nx_domain_clock_domain(self._snapshot())  # a later USE must not change it

    def _snapshot(self) -> Owned:
        clock = Owned(lib.nx_domain_clock_release)
        with self._session as session:
            call(lib.nx_session_domain_clock, session, self._domain, byref(clock))
        return clock

    @property
    def state(self) -> State:
        return _STATES[lib.nx_domain_clock_state(self._snapshot())]

    @property
    def generation(self) -> int:
        """Identifies the domain's START."""
        return int(lib.nx_domain_clock_generation(self._snapshot()))

    @property
    def interrupted(self) -> bool:
        """Whether the connection is lost, so that the clock may be out of date."""
        return bool(lib.nx_domain_clock_interrupted(self._snapshot()))

    @property
    def mapping(self) -> ClockMapping | None:
        """None unless the clock is paced."""
        fields = _read_structure(lib.nx_domain_clock_mapping, self._snapshot(), "qqdQQ")
        return ClockMapping(*fields) if fields else None

    @property
    def tick(self) -> Tick | None:
        """The newest tick of this generation, if one has arrived."""
        return _read_tick(lib.nx_domain_clock_tick, self._snapshot())

    def now(self, *, by_tick: bool = False) -> datetime:
        """Returns the domain time. by_tick derives it from the newest tick, for hosts whose UTC is wrong."""
        ns = c_int64()
        if by_tick:
            call(lib.nx_domain_clock_logical_by_tick, self._snapshot(), byref(ns))
        else:
            call(lib.nx_domain_clock_logical_at, self._snapshot(), time.time_ns(), byref(ns))
        return from_ns(ns.value)

    def admits(self, event_time: datetime | int) -> bool:
        """Reports whether the domain would now accept a row with this timestamp."""
        event_ns, admitted = c_int64(_instant_ns(event_time)), c_uint8()
        call(lib.nx_domain_clock_admits, self._snapshot(), time.time_ns(), byref(event_ns), 1, byref(admitted))
        return bool(admitted.value)

    def wait_until(self, target: datetime | int, *, timeout: float | None = None) -> None:
        """Waits until domain time reaches target. Raises Error if the domain stops or restarts first."""
        deadline = Deadline(timeout)
        arguments = (self._domain, self.generation, _instant_ns(target))
        wait_ns = 0
        with self._session as session:
            while not attempt(lib.nx_session_wait_logical, session, *arguments, wait_ns):
                wait_ns = int(deadline.next_wait() * 1e9)
