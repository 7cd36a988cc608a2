"""Runs a suspect alone: an event that has lost its lease repeatedly, and may crash its process.

Its healthy neighbors would otherwise be retried with it until they are dead letters, too. Leases
poll instead of waking each other, because they can belong to different threads and event loops.

A process holds one suspect at a time, and returns the others to the server. After each suspect,
ordinary events get a share: as much time as the suspect has blocked them.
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
OFFER = 3.0
"""How many seconds a busy process leaves a suspect to idle ones before it makes room for it."""
RETURNS_PER_SHARE = 10
"""A returned suspect comes back this often during a share, within these limits for its pause."""
PAUSE_MIN = 0.1
PAUSE_MAX = 5.0
DECLINED_MAX = 1_000


class Isolation:
    """The leases that run in this process."""

    def __init__(self) -> None:
        self._reset()

    def _reset(self) -> None:
        self._lock = threading.RLock()
        self._running: dict[Lease, float] = {}
        """When each lease has begun to run."""
        self._suspect: Lease | None = None
        """The suspect that runs, or waits for the running leases to end."""
        self._reserved_at = 0.0
        self._share = 0.0
        self._share_ends = 0.0
        self._declined: dict[str, tuple[float, int, int]] = {}
        """By suspect: when it was first declined, and `_ended` and `_met` when it last was."""
        self._ended = 0
        """How many leases have run."""
        self._met = 0
        """How often a suspect was declined for the first time since a lease had run."""
        self._longest = 0.0
        """The longest time that a lease has run."""

    @property
    def is_reserved(self) -> bool:
        """Whether ordinary events have to wait, because a suspect runs or is about to."""
        lease = self._suspect
        return lease is not None and _is_live(lease) and self._age_of(lease) < ALONE_MAX

    @property
    def pause(self) -> float:
        """How many seconds a suspect should pause after `reserve()` has declined it."""
        reserved = time.monotonic() - self._reserved_at if self._suspect else 0
        return min(max(max(self._share, reserved) / RETURNS_PER_SHARE, PAUSE_MIN), PAUSE_MAX)

    def reserve(self, lease: Lease, key: str) -> bool:
        """Stops ordinary events from starting, unless the suspect has to come back later.

        Args:
            key: Identifies the suspect across its leases.
        """
        return with_lock(self._lock, self._reserve, lease, key)

    async def enter(self, lease: Lease, is_stopping: Callable[[], bool]) -> bool:
        """Waits until a lease may run, or its worker stops. Call `leave()` in any case.

        Returns False instead for a suspect if another lease has run for longer than its duration,
        and twice as long as any before. That one may never end.
        """
        while (has_entered := with_lock(self._lock, self._try_enter, lease)) is None:
            if is_stopping():
                return True
            await sleep(POLL)
        return has_entered

    def leave(self, lease: Lease) -> None:
        with_lock(self._lock, self._leave, lease)

    def _reserve(self, lease: Lease, key: str) -> bool:
        if self._suspect and _is_live(self._suspect):
            return False
        now = time.monotonic()
        since, ended, met = self._declined.get(key, (now, None, None))
        is_busy = any(map(_is_live, self._running))
        # A declined suspect goes to the back of its group's queue, and the groups take turns. So
        # no job waits if, since then, none has run and no further suspect has come.
        is_needed = is_busy or ended != self._ended or met != self._met
        if len(self._declined) >= DECLINED_MAX:
            # Accept this suspect. Otherwise, each could look new for ever.
            self._declined.clear()
        elif (is_needed and now < self._share_ends) or (is_busy and now < since + OFFER):
            self._met += ended != self._ended
            self._declined[key] = since, self._ended, self._met
            return False
        self._declined.pop(key, None)
        self._reserved_at, self._suspect = now, lease
        return True

    def _try_enter(self, lease: Lease) -> bool | None:
        if lease is self._suspect:
            ages = [self._age_of(other) for other in self._running if _is_live(other)]
            if any(age > max(lease.duration, 2 * self._longest) for age in ages):
                return False
            if ages:
                return None
        elif self.is_reserved:
            return None
        self._running[lease] = time.monotonic()
        return True

    def _leave(self, lease: Lease) -> None:
        self._longest = max(self._longest, self._age_of(lease))
        if self._running.pop(lease, None) is not None:
            self._ended += 1
        if lease is self._suspect:
            now = time.monotonic()
            self._share = min(now - self._reserved_at, ALONE_MAX)
            self._share_ends = now + self._share
            self._suspect = None

    def _age_of(self, lease: Lease) -> float:
        now = time.monotonic()
        return now - self._running.get(lease, now)


def _is_live(lease: Lease) -> bool:
    """A program can close an event loop without running the cleanup of its tasks."""
    return not lease.is_abandoned


isolation = Isolation()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=isolation._reset)
