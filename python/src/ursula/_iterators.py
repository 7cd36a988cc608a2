"""The iterators of readers, which keep their place if a wait is cancelled or fails.

A generator function would be finished then, and the next wait would end as if the stream had.
"""

from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterable
from typing import Any, Generic, TypeVar

from ._bridge import Caller
from ._reader import Batch, Reader

T = TypeVar("T")


class ReadBuffer(Generic[T]):
    """What a reader has fetched, until the program takes it.

    Args:
        unpack: Returns the items of a batch. If it doesn't finish, it gets the batch again.
    """

    def __init__(
        self, reader: Reader[Any], unpack: Callable[[Batch[Any]], Awaitable[Iterable[T]]]
    ) -> None:
        self.items: deque[T] = deque()
        self._reader = reader
        self._unpack = unpack
        self._batch: Batch[Any] | None = None
        self._is_filling = False
        self._is_closed = False

    async def fill(self) -> bool:
        """Waits until there are items. Returns False at the end."""
        if self._is_filling:
            raise RuntimeError("another task or thread is already waiting for this reader")
        self._is_filling = True
        try:
            while not self.items and not self._is_closed:
                self._batch = self._batch or await self._reader.next()
                if not self._batch:
                    break
                self.items.extend(await self._unpack(self._batch))
                self._batch = None
        finally:
            self._is_filling = False
        return bool(self.items)

    def close(self) -> None:
        self._is_closed = True
        self.items.clear()


class AsyncReadIterator(AsyncGenerator[T, None]):
    """For asyncio. It has the methods of a generator, such as `aclose()`."""

    def __init__(self, buffer: ReadBuffer[T]) -> None:
        self._buffer = buffer

    async def asend(self, _: None, /) -> T:
        if self._buffer.items or await self._buffer.fill():
            return self._buffer.items.popleft()
        raise StopAsyncIteration

    async def athrow(self, error: Any, value: Any = None, traceback: Any = None, /) -> T:
        self._buffer.close()
        raise value or error


class ReadIterator(Generator[T, None, None]):
    """For plain code. It has the methods of a generator, such as `close()`."""

    def __init__(self, buffer: ReadBuffer[T], caller: Caller) -> None:
        self._buffer = buffer
        self._caller = caller

    def send(self, _: None, /) -> T:
        if not self._buffer.items and not self._caller.wait_for(self._buffer.fill()):
            raise StopIteration
        return self._buffer.items.popleft()

    def throw(self, error: Any, value: Any = None, traceback: Any = None, /) -> T:
        self._buffer.close()
        raise value or error
