"""Remembers calls whose output wasn't stored, so that a retry doesn't repeat their side effects."""

import os
import threading
from dataclasses import dataclass

from ._answers import RefusedWrite
from ._output import Results
from ._threads import with_lock

BYTES_MAX = 64 * 1024 * 1024
ENTRY_BYTES = 1024


@dataclass(frozen=True)
class UnstoredResults:
    """What a call has returned. The next attempt stores it without another call."""

    results: Results
    end: str
    """The offset after the events of the call."""
    is_unfit: bool = False
    """Whether the output has refused these results for their size or type."""


class Unstored:
    """A cache by the first event of each call. It drops the oldest entries if it is full."""

    def __init__(self) -> None:
        self._reset()

    def _reset(self) -> None:
        self._lock = threading.RLock()
        self._entries: dict[str, UnstoredResults | RefusedWrite] = {}
        self._bytes = 0

    def get(self, key: str) -> UnstoredResults | RefusedWrite | None:
        return self._entries.get(key)

    def keep(self, key: str, entry: UnstoredResults | RefusedWrite) -> None:
        with_lock(self._lock, self._keep, key, entry)

    def forget(self, key: str) -> None:
        if key in self._entries:
            with_lock(self._lock, self._forget, key)

    def _keep(self, key: str, entry: UnstoredResults | RefusedWrite) -> None:
        self._forget(key)
        # It would only push out all others.
        if _size_of(entry) > BYTES_MAX:
            return
        self._entries[key] = entry
        self._bytes += _size_of(entry)
        while self._bytes > BYTES_MAX and self._entries:
            self._forget(next(iter(self._entries)))

    def _forget(self, key: str) -> None:
        if entry := self._entries.pop(key, None):
            self._bytes -= _size_of(entry)


def _size_of(entry: UnstoredResults | RefusedWrite) -> int:
    return ENTRY_BYTES + (entry.results.size if isinstance(entry, UnstoredResults) else 0)


unstored = Unstored()
"""The cache of this process, whichever client a worker or a webhook uses."""
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=unstored._reset)
