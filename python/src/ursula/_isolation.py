"""Runs a suspect alone: an event that has lost its lease repeatedly, and may crash its process.

Its healthy neighbors would otherwise be retried with it until they are dead letters, too. Leases
poll instead of waking each other, because they can belong to different threads and event loops.
"""

import os
import threading
import time
from collections.abc import Callable

from ._lease import Lease
from ._tasks import sleep
from ._threads import with_lock

SUSPECT_LEASES = 2
"""An event is a suspect from this many lost leases on. Most workers die for other reasons."""
ALONE_MAX = 300.0
"""How many seconds a suspect keeps ordinary events from starting. It may hang, or wait for one."""
POLL = 0.025


class Isolation:
    """The leases that run in this process."""

    def __init__(self) -> None:
        self._reset()

    def _reset(self) -> None:
        self._lock = threading.RLock()
        self._running: dict[Lease, float] = {}
        """When each lease has begun to run."""
        self._suspects: list[Lease] = []
        """Those that wait or run, in the order of their turns."""
        self._longest = 0.0
        """The longest time that a lease has run."""

    @property
    def is_reserved(self) -> bool:
        """Whether ordinary events have to wait, because a suspect runs or is about to."""
        first = next(filter(_is_live, list(self._suspects)), None)
        return first is not None and self._age_of(first) < ALONE_MAX

    async def enter(self, lease: Lease, is_stopping: Callable[[], bool]) -> bool:
        """Waits until a lease may run, or its worker stops. Call `leave()` in any case.

        Returns False instead for a suspect if another lease has run for longer than its duration,
        and twice as long as any before. That one may never end.
        """
        is_suspect = any(pending.lost_leases >= SUSPECT_LEASES for pending in lease.streams)
        if is_suspect:
            self._suspects.append(lease)
        while (has_entered := with_lock(self._lock, self._try_enter, lease, is_suspect)) is None:
            if is_stopping():
                return True
            await sleep(POLL)
        return has_entered

    def leave(self, lease: Lease) -> None:
        with_lock(self._lock, self._leave, lease)

    def _try_enter(self, lease: Lease, is_suspect: bool) -> bool | None:
        if is_suspect:
            ages = [self._age_of(other) for other in self._running if _is_live(other)]
            if any(age > max(lease.duration, 2 * self._longest) for age in ages):
                return False
            if ages or next(filter(_is_live, self._suspects), lease) is not lease:
                return None
        elif self.is_reserved:
            return None
        self._running[lease] = time.monotonic()
        return True

    def _leave(self, lease: Lease) -> None:
        self._longest = max(self._longest, self._age_of(lease))
        self._running.pop(lease, None)
        if lease in self._suspects:
            self._suspects.remove(lease)

    def _age_of(self, lease: Lease) -> float:
        now = time.monotonic()
        return now - self._running.get(lease, now)


def _is_live(lease: Lease) -> bool:
    """A program can close an event loop without running the cleanup of its tasks."""
    return not lease.is_abandoned


isolation = Isolation()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=isolation._reset)
