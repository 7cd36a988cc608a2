"""A stream, for plain code."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from datetime import datetime, timedelta
from typing import Any, Unpack

from ._bridge import Wrapper, blocking, enter, iterate, wait_for
from ._caller import Caller
from ._content import Message
from ._iterators import ReadIterator
from ._later import Scheduled, Waiting
from ._load import Aggregate
from ._reader import Batch, Page
from ._scheduler import find_scheduler
from ._stream import AsyncStream, ReadOptions, StreamSettings
from ._writer import AsyncWriter, check_source


class Writer[T](Wrapper[AsyncWriter[T]]):
    """Stores messages in the background: exactly once, in order, and without a gap."""

    def __init__(self, inner: AsyncWriter[T], check: Callable[[], None] = lambda: None) -> None:
        super().__init__(inner)
        self._check = check
        self._scheduler = find_scheduler()

    @property
    def offset(self) -> str:
        """The offset after the last acknowledged message."""
        return self._inner.offset

    def write(self, message: T) -> None:
        """Queues a message. Waits only if the connection can't keep up (backpressure).

        Raises:
            StreamClosedError: Somebody has closed the stream. Any earlier error is raised, too.
        """
        self._check()
        wait_for(self._inner.write(_encoded(message, self._inner._by_alias)), self._scheduler)

    def extend(self, source: Iterable[T]) -> None:
        """Writes all messages of a source. If the stream ends first, it closes the source."""
        check_source(source)
        if isinstance(source, list | tuple):
            self._check()
            return wait_for(self._inner.extend(source), self._scheduler)
        try:
            # A generator must not begin its work for a stream that has already ended.
            self.flush()
            for message in source:
                self.write(message)
        except BaseException:
            with suppress(Exception):
                getattr(source, "close", lambda: None)()
            raise

    def flush(self) -> None:
        """Waits until all messages are stored."""
        wait_for(self._inner.flush(), self._scheduler)


class Stream[T](Wrapper[AsyncStream[T]]):
    """A stream of JSON messages `T`, or of bytes. `Ursula.stream()` returns one."""

    @property
    def name(self) -> str:
        """The stream's name, such as `shop/orders`."""
        return self._inner.name

    @property
    def content_type(self) -> str | None:
        """The type that `Ursula.stream()` was called with."""
        return self._inner.content_type

    @property
    def by_alias(self) -> bool | None:
        """The `by_alias` argument of `Ursula.stream()`."""
        return self._inner.by_alias

    def __repr__(self) -> str:
        return f"Stream({self.name!r})"

    info = blocking(AsyncStream[Any].info)
    retain = blocking(AsyncStream[Any].retain)
    cancel = blocking(AsyncStream[Any].cancel)
    close = blocking(AsyncStream[Any].close)
    delete = blocking(AsyncStream[Any].delete)
    publish_snapshot = blocking(AsyncStream[Any].publish_snapshot)
    save_checkpoint = blocking(AsyncStream[Any].save_checkpoint)
    delete_checkpoint = blocking(AsyncStream[Any].delete_checkpoint)
    set_fold = blocking(AsyncStream[Any].set_fold)
    state = blocking(AsyncStream[Any].state)

    def create(
        self,
        *,
        messages: Iterable[T] = (),
        fork_of: str | None = None,
        fork_offset: str | None = None,
        **settings: Unpack[StreamSettings],
    ) -> bool:
        """Creates the stream with its first messages, unless it exists. See `AsyncStream`."""
        # Generators and serializers can block, so they run before the scheduler's lock is taken.
        first: list[Any] = self._inner._kept(messages)
        return wait_for(
            self._inner.create(messages=first, fork_of=fork_of, fork_offset=fork_offset, **settings)
        )

    def append(
        self,
        message: T,
        *,
        if_match: str | None = None,
        incarnation: str | None = None,
        seq: str | None = None,
    ) -> str:
        """Stores a message exactly once, and returns the offset after it. See `AsyncStream`."""
        kept = _encoded(message, self.by_alias)
        return wait_for(
            self._inner.append(kept, if_match=if_match, incarnation=incarnation, seq=seq)
        )

    def append_batch(
        self,
        messages: Iterable[T],
        *,
        if_match: str | None = None,
        incarnation: str | None = None,
        seq: str | None = None,
    ) -> str:
        """Stores all JSON messages in a row, or none of them. See `AsyncStream`."""
        # Generators and serializers can block, so they run before the scheduler's lock is taken.
        batch = self._inner._batch_of(messages)
        return wait_for(self._inner._append_batch(batch, if_match, incarnation, seq))

    def extend(self, source: Iterable[T]) -> str:
        """Appends the messages of a source as they come. See `AsyncStream`."""
        with self.writer() as writer:
            writer.extend(source)
        return writer.offset

    @contextmanager
    def writer(self) -> Iterator[Writer[T]]:
        """Like `extend()`, for code that has no iterator. Leaving the block flushes the writer."""
        with enter(self._inner.writer()) as writer:
            yield Writer(writer)

    def schedule(
        self,
        message: T,
        when: datetime | timedelta,
        *,
        key: str | None = None,
        if_match: str | None = None,
        incarnation: str | None = None,
        seq: str | None = None,
    ) -> Scheduled:
        """Schedules a message for delivery at a time or after a delay. See `AsyncStream`."""
        return wait_for(
            self._inner.schedule(
                _encoded(message, self.by_alias),
                when,
                key=key,
                if_match=if_match,
                incarnation=incarnation,
                seq=seq,
            )
        )

    def waiting(self, *, key: str | None = None) -> Iterator[Waiting[T]]:
        """Yields the stream's scheduled messages in delivery order."""
        return iterate(self._inner.waiting(key=key))

    def read(
        self,
        *,
        on_snapshot: Callable[[Any], object] | None = None,
        on_gap: Callable[[], object] | None = None,
        **options: Unpack[ReadOptions],
    ) -> Iterator[T]:
        """Yields each message once, and waits for new ones. See `AsyncStream`."""
        caller = Caller()
        options["on_wait"] = caller.bind(options.get("on_wait"))
        buffer = self._inner._message_buffer(options, caller.bind(on_snapshot), caller.bind(on_gap))
        return ReadIterator(buffer, caller)

    def batches(self, **options: Unpack[ReadOptions]) -> Iterator[Batch[T]]:
        """Like `read()`, but yields batches, each with the offset to resume from."""
        caller = Caller()
        options["on_wait"] = caller.bind(options.get("on_wait"))
        return ReadIterator(self._inner._batch_buffer(options), caller)

    def load[S](
        self,
        reducer: Callable[[S, T], S],
        initial: S,
        *,
        accepts: Callable[[Any], object] | None = None,
    ) -> Aggregate[S]:
        """Returns the current state of an aggregate (event sourcing). See `AsyncStream`."""
        caller = Caller()
        return caller.run(self._inner._load(reducer, initial, accepts, caller.call))

    def last(
        self,
        count: int,
        *,
        before: str | None = None,
        incarnation: str | None = None,
        max_bytes: int | None = None,
    ) -> Page[T]:
        """Returns the newest messages, or those `before` the `start` of another page."""
        page = self._inner.last(count, before=before, incarnation=incarnation, max_bytes=max_bytes)
        return wait_for(page)


def _encoded(message: object, by_alias: bool | None) -> Any:
    """A model's serializers can block, so they run before the scheduler's lock is taken."""
    return Message(message, by_alias)
