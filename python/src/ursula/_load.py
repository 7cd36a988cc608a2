"""Builds the current state of an aggregate from its checkpoint or snapshot, and later events."""

import copy
import functools
import inspect
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from ._connection import Connection
from ._errors import UrsulaError, truncated
from ._paths import Paths
from ._reader import Batch, Reader, Snapshot

type Run = Callable[[Callable[[], Any]], Any]
"""Calls a function of the program where it may run. The result may have to be awaited."""


@dataclass(frozen=True, kw_only=True)
class Aggregate[S]:
    """The state of a stream's messages, and where they end."""

    state: S
    offset: str
    """The offset after the last message in the state. Pass it as `if_match`, or save the state."""
    incarnation: str | None


class _StateReader[T](Reader[T]):
    """Asks for the snapshot first, because a read doesn't reveal one at offset 0."""

    async def _read(self, offset: str, *, skipped: bool) -> Batch[T]:
        if offset == "-1" and isinstance(beginning := await self._beginning(), Snapshot):
            return self._batch_of(beginning)
        return await super()._read(offset, skipped=skipped)


@dataclass(frozen=True, kw_only=True)
class Load[S, T]:
    """One call of `load()`."""

    name: str
    connection: Connection
    paths: Paths
    reducer: Callable[[S, T], S]
    initial: S
    accepts: Callable[[Any], object] | None
    run: Run

    async def result(self) -> Aggregate[S]:
        if loaded := await self._from("checkpoint") or await self._from("-1"):
            return loaded
        problem = f"the snapshot of {self.name} isn't accepted, and its messages are deleted"
        raise UrsulaError("snapshot_rejected", problem)

    async def _from(self, start: str) -> Aggregate[S] | None:
        """Returns None if the program rejects a stored state."""
        reader = _StateReader[T](self.connection, self.paths, start=start, builds_state=True)
        loaded = None
        # A reducer that changes its state must leave the next load's alone.
        state: S = await self._call(copy.deepcopy, self.initial)
        while batch := await reader.next():
            if batch.truncated_offset:
                raise truncated(batch.truncated_offset)
            snapshot = batch.snapshot
            if batch.skipped or (snapshot and snapshot._is_empty):
                problem = f"messages of {self.name} are deleted, and no snapshot has their state"
                raise UrsulaError("messages_skipped", problem)
            if snapshot and self.accepts and not await self._call(self.accepts, snapshot.state):
                return None
            state = snapshot.state if snapshot else state
            state = await self._call(functools.reduce, self.reducer, batch.messages, state)
            loaded = Aggregate(state=state, offset=batch.offset, incarnation=batch.incarnation)
        return loaded

    async def _call(self, function: Callable[..., Any], *values: object) -> Any:
        result = self.run(functools.partial(function, *values))
        return await result if inspect.isawaitable(result) else result
