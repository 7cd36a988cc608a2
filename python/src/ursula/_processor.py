"""All that differs between `consume()` and `work()`: which events a call gets, and their shape."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Protocol

from ._answers import Answers
from ._event_page import EventPage
from ._events import AsyncEvent, AsyncEvents
from ._handler_call import result_of

type AsyncHandler[T] = Callable[[AsyncEvents[T]], Awaitable[object]]
type AsyncEventHandler[T] = Callable[[AsyncEvent[T]], Awaitable[object]]
type OnSnapshot = Callable[[Any, str], object]
"""Gets the state and the name of its stream."""

READ_AHEAD_BYTES = 64 * 1024
"""How much to read for few events at a time. The rest is read again after each turn."""
EVENT_BYTES = 8 * 1024
"""How much to read for each event of a `batch_size`."""
BATCH_BYTES_MAX = 4 * 1024 * 1024


@dataclass(frozen=True, kw_only=True)
class CallContext:
    """What each call gets besides its events."""

    stream: str
    attempt: int
    skipped: bool
    answers: Answers


class Processor(Protocol):
    """A program's handler, as the engine calls it."""

    is_per_event: bool
    """Whether this is `consume()`, which never repeats a finished call if it can help it."""
    batch_size: int | None
    """The most events in a call. None for a whole page."""
    max_bytes: int | None
    """The size of a page. None for the server's default."""
    takes_snapshots: bool

    async def call(self, events: EventPage, context: CallContext) -> object: ...


class EventProcessor(Processor):
    """Passes one event to each call."""

    def __init__(self, handler: AsyncEventHandler[Any], on_snapshot: OnSnapshot | None) -> None:
        check_handler(handler)
        self.is_per_event = True
        self.batch_size = 1
        self.max_bytes = READ_AHEAD_BYTES
        self.takes_snapshots = on_snapshot is not None
        self._handler = handler
        self._on_snapshot = on_snapshot

    async def call(self, events: EventPage, context: CallContext) -> object:
        if events.snapshot and self._on_snapshot is not None:
            await result_of(self._on_snapshot(events.snapshot.state, context.stream))
            # An output only gets the results of events.
            return None
        event = AsyncEvent(
            id=events.ids[0],
            message=events.messages[0],
            stream=context.stream,
            attempt=context.attempt,
            _answers=context.answers,
        )
        return await result_of(self._handler(event))


class BatchProcessor(Processor):
    """Passes a batch to each call."""

    def __init__(self, handler: AsyncHandler[Any], size: int | None) -> None:
        check_handler(handler)
        if size is not None and not (isinstance(size, int) and size >= 1):
            raise ValueError(f"batch_size must be a whole number from 1, but is {size!r}")
        self.is_per_event = False
        self.batch_size = size
        self.max_bytes = size and min(READ_AHEAD_BYTES + size * EVENT_BYTES, BATCH_BYTES_MAX)
        self.takes_snapshots = True
        self._handler = handler

    async def call(self, events: EventPage, context: CallContext) -> object:
        batch = AsyncEvents(
            stream=context.stream,
            messages=list(events.messages),
            ids=events.ids,
            offset=events.offset,
            incarnation=events.incarnation,
            snapshot=events.snapshot,
            skipped=context.skipped,
            attempt=context.attempt,
            _answers=context.answers,
        )
        return await result_of(self._handler(batch))


def check_handler(handler: object) -> None:
    """Otherwise, each event would fail and become a dead letter."""
    if not callable(handler):
        raise TypeError("the handler must be a function")
