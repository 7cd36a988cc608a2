"""What a handler gets."""

from collections.abc import AsyncIterable, AsyncIterator, Iterable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, Unpack

from ._answers import Answers
from ._output import Named
from ._reader import Snapshot
from ._stream import StreamSettings
from ._writer import AsyncWriter, check_source


@dataclass(frozen=True, kw_only=True)
class NewEvent[T]:
    """One event of a stream."""

    id: str
    """The event's idempotency key: unique in the cluster, and the same on every attempt."""
    message: T
    """Parsed JSON, or the bytes of one append."""
    stream: str
    """The name of the stream, such as `shop/orders`."""
    attempt: int
    """The attempt number, starting at 1."""


@dataclass(frozen=True, kw_only=True)
class NewEvents[T]:
    """A batch of events from one stream. A retry may batch the events differently."""

    stream: str
    """The name of the stream, such as `shop/orders`."""
    messages: list[T]
    """Parsed JSON, or the bytes of each append."""
    ids: list[str] = field(default_factory=list)
    """The idempotency key of each message: unique in the cluster, and the same on every attempt."""
    offset: str
    """The offset after these messages."""
    incarnation: str | None
    snapshot: Snapshot | None
    """Set if a snapshot has replaced events before a worker got them."""
    skipped: bool = False
    """Whether retention has deleted unprocessed events right before these."""
    attempt: int
    """The attempt number, starting at 1."""


@dataclass(frozen=True, kw_only=True)
class AsyncAnswering:
    """The methods with which a handler streams output."""

    _answers: Answers = field(repr=False)

    async def write(
        self,
        to: Named | str,
        source: AsyncIterable[Any] | Iterable[Any],
        **settings: Unpack[StreamSettings],
    ) -> None:
        """Streams output, such as an LLM's answer, to a dedicated stream, and then closes it.

        If the worker crashes, the next attempt replaces the partial output. If the stream is
        closed, before or meanwhile, this stops the source and returns. If the event fails
        permanently or the job is cancelled, the unfinished stream is deleted, which notifies its
        readers.

        Raises:
            UrsulaError: `output_in_use` if the stream has other messages, or the complete output
                of another event.
        """
        check_source(source)
        async with self.writer(to, **settings) as writer:
            await writer.extend(source)

    @asynccontextmanager
    async def writer(
        self, to: Named | str, **settings: Unpack[StreamSettings]
    ) -> AsyncIterator[AsyncWriter[Any]]:
        """Like `write()`, for code that has no iterator. The output ends with the block."""
        async with self._answers.writer(to, settings) as writer:
            yield writer


@dataclass(frozen=True, kw_only=True)
class AsyncEvent[T](AsyncAnswering, NewEvent[T]):
    """One event of a stream. The handler is cancelled if it has to stop."""


@dataclass(frozen=True, kw_only=True)
class AsyncEvents[T](AsyncAnswering, NewEvents[T]):
    """A batch of events of one stream. The handler is cancelled if it has to stop."""
