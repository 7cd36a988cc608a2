"""Appends data that comes bit by bit, such as the answer of a language model."""

import asyncio
import inspect
import math
from asyncio import Future
from collections.abc import AsyncIterable, AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager, suppress

from ._connection import Connection
from ._content import Message, is_record
from ._errors import (
    StreamClosedError,
    StreamNotFoundError,
    StreamReplacedError,
    UrsulaError,
    closed,
    unwrap_token_error,
)
from ._offset_memory import OffsetMemory
from ._paths import Paths
from ._producer import Append, Producer, Series, Stored
from ._tasks import cancel_all, sleep, spawn, wait_any

BYTES_MAX = 4 * 1024 * 1024
MESSAGES_MAX = 4096
"""With so many waiting, a source that is faster than the connection has to wait."""
SILENT = 0.4
"""After so many seconds without a message, a writer asks the server whether to stop."""
POLL = 20.0
BEYOND_END = 2**53 - 1
"""A long-poll at this offset gets no messages, but ends when the stream does."""


class AsyncWriter[T]:
    """Stores messages in the background: exactly once, in order, and without a gap.

    Attributes:
        offset: The offset after the last acknowledged message.
    """

    def __init__(
        self,
        producer: Callable[[], Producer],
        content_type: str,
        series: Series,
        offset: str,
        by_alias: bool | None,
        memory: OffsetMemory,
    ) -> None:
        self.offset = memory.note(offset, series.incarnation)
        self._memory = memory
        self._producer = producer
        self._content_type = content_type
        self._series = series
        self._by_alias = by_alias
        self._pending: dict[Future[Stored], int] = {}
        self._pending_bytes = 0
        self._is_active = False
        self._has_stored = False
        self._interrupts: set[Callable[[], None]] = set()

    async def write(self, message: T) -> None:
        """Queues a message. Waits only if the connection can't keep up (backpressure).

        Raises:
            StreamClosedError: Somebody has closed the stream. Any earlier error is raised, too.
        """
        self._check()
        kept = Message.of(message, self._by_alias)
        if not kept.encode(self._content_type):
            return
        self._is_active = True
        append = Append(kept, self._content_type, series=self._series)
        try:
            self._pending[append.result] = kept.size
            self._pending_bytes += kept.size
            self._producer().add(append).add_done_callback(self._on_result)
        except BaseException:
            # A signal has interrupted the blocking client, so flush() must not wait for this one.
            self._pending_bytes -= self._pending.pop(append.result, 0)
            append.result.cancel()
            raise
        if self._pending_bytes >= BYTES_MAX or len(self._pending) >= MESSAGES_MAX:
            await self.flush()

    async def flush(self) -> None:
        """Waits until all messages are stored."""
        if self._pending:
            await wait_any([next(reversed(self._pending))])
        self._check()

    async def extend(self, source: AsyncIterable[T] | Iterable[T]) -> None:
        """Writes all messages of a source. If the stream ends first, it interrupts the source."""
        check_source(source)
        try:
            self._check()
            if isinstance(source, AsyncIterable):
                await self._write_async(source)
            else:
                for message in source:
                    await self.write(message)
        except BaseException:
            await _close(source)
            raise
        self._check()

    async def _write_async(self, source: AsyncIterable[T]) -> None:
        """Only `AsyncUrsula` takes such a source, so this can use asyncio."""
        scope = asyncio.timeout(None)

        def interrupt() -> None:
            scope.reschedule(0)

        try:
            async with scope:
                self._interrupts.add(interrupt)
                async for message in source:
                    await self.write(message)
        except TimeoutError:
            if not scope.expired():
                raise
        finally:
            self._interrupts.discard(interrupt)
        self._check()

    async def _close_stream(self) -> None:
        """Closes this incarnation of the stream, if all messages are stored."""
        await self.flush()
        try:
            await self._producer().store(Append(None, series=self._series))
        except UrsulaError:
            self._check()
            raise

    def _check(self) -> None:
        if error := self._series.error:
            raise (error if self._has_stored else unwrap_token_error(error)).with_traceback(None)

    def _on_result(self, result: Future[Stored]) -> None:
        self._pending_bytes -= self._pending.pop(result, 0)
        if result.cancelled():
            return
        if isinstance(error := result.exception(), Exception):
            self._fail(error)
        else:
            self.offset = self._memory.note(result.result().offset, self._series.incarnation)
            self._has_stored = True

    def _fail(self, error: Exception) -> None:
        self._series.error = self._series.error or error
        while self._interrupts:
            self._interrupts.pop()()

    async def _watch(self, connection: Connection, paths: Paths) -> None:
        """Notices a stop while the source is silent. Otherwise, the next append does."""
        try:
            while not self._series.error:
                self._is_active = False
                await sleep(SILENT)
                if self._is_active:
                    continue
                incarnation = self._series.incarnation
                query = {"offset": str(BEYOND_END), "live": "long-poll", "incarnation": incarnation}
                response = await connection.send(
                    "GET", paths.flat, query=query, wait=POLL, retry_for=math.inf
                )
                if "stream-closed" in response.headers:
                    raise closed()
                # A proxy has dropped the query, and the server doesn't wait.
                if "stream-cursor" not in response.headers:
                    return
        except (StreamClosedError, StreamNotFoundError, StreamReplacedError) as error:
            self._fail(error)
        except Exception:
            # For example, the token can't read. The appends work all the same.
            return


@asynccontextmanager
async def running[T](
    writer: AsyncWriter[T], connection: Connection, paths: Paths
) -> AsyncIterator[AsyncWriter[T]]:
    """Stores what a block has written, even if it fails, but not if it is cancelled."""
    watch = spawn(writer._watch(connection, paths))
    try:
        try:
            yield writer
        except Exception:
            with suppress(Exception):
                await writer.flush()
            raise
        await writer.flush()
    except UrsulaError as error:
        error.maybe_applied |= error is writer._series.error and writer._has_stored
        raise
    finally:
        writer._fail(RuntimeError("the block of this writer has ended"))
        writer._producer().cancel(writer._pending)
        await cancel_all([watch])


def check_source(source: object) -> None:
    is_message = isinstance(source, str | bytes | bytearray | memoryview) or is_record(source)
    if is_message or not isinstance(source, AsyncIterable | Iterable):
        what = type(source).__name__
        raise TypeError(f"expected messages, such as a generator or a list, but got a {what}")


async def _close(source: object) -> None:
    """Tells a source that nothing more is needed, which ends the request to a model."""
    with suppress(Exception):
        close = getattr(source, "aclose", None) or getattr(source, "close", None)
        if close and inspect.isawaitable(closing := close()):
            await closing
