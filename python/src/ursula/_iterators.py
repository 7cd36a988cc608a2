"""The iterators of readers, which keep their place if a wait is cancelled or fails.

A generator function would be finished then, and the next wait would end as if the stream had.
"""

import copy
import time
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterable
from datetime import timedelta
from typing import Any

from ._caller import Caller
from ._content import to_seconds
from ._reader import Batch, Reader
from ._tasks import Task, Timer, can_block, cancel_all, runtime, spawn_quietly, wait_any

type Fetch = Task[tuple[Batch[Any] | None, Reader[Any]]]

LINGER = 1.0
"""How many seconds a reader's request continues after its wait has timed out or was cancelled.

If each wait started over, short ones would never get a slow response, or fail over from a node
that hangs.
"""
POLLING_LINGER = 60.0
"""The same for a reader that has come back after a longer pause. It exceeds a long-poll."""


class ReadBuffer[T]:
    """What a reader has fetched, until the program takes it.

    Args:
        unpack: Returns the items of a batch. If it doesn't finish, it gets the batch again.
    """

    def __init__(
        self,
        reader: Reader[Any],
        unpack: Callable[[Batch[Any]], Awaitable[Iterable[T]]],
        timeout: timedelta | None,
    ) -> None:
        self.items: deque[T] = deque()
        self._reader = reader
        self._unpack = unpack
        self._timeout = None if timeout is None else to_seconds(timeout)
        self._fetch: Fetch | None = None
        self._linger = LINGER
        self._expiry: Timer | None = None
        self._batch: Batch[Any] | None = None
        self._is_filling = False
        self._is_closed = False

    async def fill(self) -> bool:
        """Waits until there are items. Returns False at the end."""
        if self._is_filling:
            raise RuntimeError("another task or thread is already waiting for this reader")
        deadline = None if self._timeout is None else time.monotonic() + self._timeout
        try:
            self._is_filling = True
            while not self.items and not self._is_closed:
                self._batch = self._batch or await self._next(deadline)
                if not self._batch or self._is_closed:
                    break
                self.items, self._batch = deque(await self._unpack(self._batch)), None
        finally:
            self._is_filling = False
        return bool(self.items)

    def close(self) -> None:
        self._is_closed = True
        self.items.clear()

    async def abort(self) -> None:
        """Ends the request of a closed reader, and any wait for it."""
        if self._fetch and self._fetch.get_loop() is runtime():
            await cancel_all([self._fetch])

    async def _next(self, deadline: float | None) -> Batch[Any] | None:
        if deadline is None and can_block():
            return await self._reader.next()
        while not self._is_closed:
            fetch = self._resume()
            try:
                if not fetch.done():
                    await wait_any([fetch], deadline and deadline - time.monotonic())
            finally:
                if not fetch.done():
                    self._reader._connection.idle_reads.get().add(fetch)
                    self._expiry = runtime().call_later(self._linger, fetch.cancel)
            if not fetch.done():
                raise TimeoutError(f"nothing has arrived within {self._timeout} s")
            if fetch.cancelled():
                continue
            if fetch.exception():
                self._fetch = None
            (batch, self._reader), self._fetch = fetch.result(), None
            return batch
        return None

    def _resume(self) -> Fetch:
        """Returns the request of the previous wait, or a new one."""
        fetch, idle = self._fetch, self._reader._connection.idle_reads.get()
        if self._expiry:
            self._expiry.cancel()
        if fetch and not fetch.done() and fetch.get_loop() is not runtime():
            # It belongs to an earlier event loop, or to the parent process, and can't be awaited.
            fetch = None
        if fetch and fetch.cancelled():
            fetch, self._linger = None, POLLING_LINGER
        if not fetch:
            fetch = self._fetch = spawn_quietly(_advanced(copy.copy(self._reader)))
            fetch.add_done_callback(idle.discard)
        idle.discard(fetch)
        return fetch


async def _advanced[T](reader: Reader[T]) -> tuple[Batch[T] | None, Reader[T]]:
    """Gets a copy of the reader, so that a task whose result nobody takes skips no batch."""
    return await reader.next(), reader


class AsyncReadIterator[T](AsyncGenerator[T]):
    """For asyncio. It has the methods of a generator, such as `aclose()`."""

    def __init__(self, buffer: ReadBuffer[T]) -> None:
        self._buffer = buffer

    async def asend(self, _: None, /) -> T:
        if self._buffer.items or await self._buffer.fill():
            return self._buffer.items.popleft()
        raise StopAsyncIteration

    async def athrow(self, error: Any, value: Any = None, traceback: Any = None, /) -> T:
        self._buffer.close()
        await self._buffer.abort()
        raise value or error


class ReadIterator[T](Generator[T]):
    """For plain code. It has the methods of a generator, such as `close()`."""

    def __init__(self, buffer: ReadBuffer[T], caller: Caller) -> None:
        self._buffer = buffer
        self._caller = caller

    def send(self, _: None, /) -> T:
        if not self._buffer.items and not self._caller.run(self._buffer.fill()):
            raise StopIteration
        # Python handles signals after each call, so Ctrl-C could lose the result of popleft().
        item = self._buffer.items[0]
        del self._buffer.items[0]
        return item

    def throw(self, error: Any, value: Any = None, traceback: Any = None, /) -> T:
        self._buffer.close()
        raise value or error
