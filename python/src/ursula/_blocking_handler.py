"""Runs handlers that aren't async."""

import concurrent.futures
import threading
from asyncio import CancelledError
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Unpack

from ._blocking_log import flush_log
from ._blocking_stream import Writer
from ._bridge import enter
from ._caller import Caller
from ._events import AsyncAnswering, NewEvent, NewEvents
from ._exits import exits_as_errors
from ._handler_call import check_result
from ._output import Named
from ._processor import OnSnapshot, check_handler
from ._routine import ProcessOptions
from ._stream import StreamSettings
from ._tasks import new_future, race
from ._threads import Threads
from ._writer import check_source


@dataclass(frozen=True, kw_only=True)
class Answering:
    """The methods with which a handler streams output and detects cancellation."""

    cancelled: threading.Event
    """Set when the handler has to stop. Its result is then ignored, and writing output fails."""
    _inner: AsyncAnswering = field(repr=False)

    def write(
        self, to: Named | str, source: Iterable[Any], **settings: Unpack[StreamSettings]
    ) -> None:
        """Streams output, such as an LLM's answer, to a dedicated stream. See `AsyncEvent`."""
        check_source(source)
        with self.writer(to, **settings) as writer:
            writer.extend(source)

    @contextmanager
    def writer(self, to: Named | str, **settings: Unpack[StreamSettings]) -> Iterator[Writer[Any]]:
        """Like `write()`, for code that has no iterator. The output ends with the block."""
        self._check()
        with enter(self._inner.writer(to, **settings)) as writer:
            yield Writer(writer, self._check)
            self._check()

    def _check(self) -> None:
        if self.cancelled.is_set():
            raise concurrent.futures.CancelledError("the handler has to stop")


@dataclass(frozen=True, kw_only=True)
class Event[T](Answering, NewEvent[T]):
    """One event of a stream."""


@dataclass(frozen=True, kw_only=True)
class Events[T](Answering, NewEvents[T]):
    """A batch of events of one stream."""


type EventHandler[T] = Callable[[Event[T]], object]
type Handler[T] = Callable[[Events[T]], object]


class HandlerRunner:
    """Calls the program in this thread if it can, where objects such as those of sqlite3 work.

    Attributes:
        options: Those for the async methods.
    """

    def __init__(self, options: ProcessOptions) -> None:
        needs_threads = options.get("concurrency", 1) > 1 or options.get("timeout") is not None
        self._caller = Caller()
        self._threads = Threads("ursula handler") if needs_threads else None
        self.is_interrupted = False
        self.options = options
        if callable(output := options.get("output")):
            find: Callable[[str], Any] = output
            self.options = options | {"output": lambda name: self._call(lambda: find(name))}

    def handler[E: Answering](
        self, handler: Callable[[E], object], kind: type[E]
    ) -> Callable[[AsyncAnswering], Awaitable[object]]:
        """Returns an async handler that passes its argument on as a `kind`."""
        check_handler(handler)

        async def call(inner: AsyncAnswering) -> object:
            public = {name: value for name, value in vars(inner).items() if name[0] != "_"}
            argument = kind(**public, cancelled=threading.Event(), _inner=inner)
            try:
                return await self._call(lambda: check_result(handler(argument)))
            except CancelledError:
                argument.cancelled.set()
                raise

        return call

    def on_snapshot(self, callback: OnSnapshot | None) -> OnSnapshot | None:
        if callback is None:
            return None
        return lambda state, stream: self._call(lambda: check_result(callback(state, stream)))

    def run(self, coroutine: Coroutine[Any, Any, None], grace: float = 0) -> None:
        """Waits for a coroutine that uses these functions.

        Args:
            grace: How many seconds to wait for handlers in other threads after Ctrl-C. It doesn't
                interrupt them, so they would finish events that were already given back.
        """

        def on_interrupt() -> None:
            self.is_interrupted = True
            if self._threads:
                self._threads.wait_until_idle(grace)

        # As a task, it keeps running while a handler occupies this thread.
        try:
            self._caller.run(race(coroutine), on_interrupt=on_interrupt)
        finally:
            flush_log()

    async def _call[T](self, function: Callable[[], T]) -> T:
        if self.is_interrupted:
            # Nobody would wait for its result. The cancellation follows.
            await new_future()
        return await self._caller.call(exits_as_errors()(function), self._threads)
