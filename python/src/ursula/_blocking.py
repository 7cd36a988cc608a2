"""The client for plain code. It only passes calls on to the one for asyncio."""

import asyncio
import concurrent.futures
import functools
import threading
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, fields
from datetime import datetime, timedelta
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeAlias, TypeVar, Unpack

from ._bridge import TICK, Caller, Threads, enter, in_thread, iterate, wait_for
from ._client import AsyncUrsula, ConnectOptions
from ._events import AsyncEvents, Named, NewEvents
from ._iterators import ReadIterator
from ._job import AsyncHandler, check_result
from ._later import Scheduled, Waiting
from ._reader import Batch, Page
from ._stream import AsyncStream, ReadOptions, StreamSettings
from ._subscription import GRACE, AsyncSubscription, FailedEvent, ProcessOptions
from ._tasks import race
from ._webhook import AsyncWake, Headers
from ._writer import AsyncWriter, check_source

T = TypeVar("T")
A = TypeVar("A")
P = ParamSpec("P")


class _Wrapper(Generic[A]):
    def __init__(self, inner: A) -> None:
        self._inner = inner


def _blocking(
    method: Callable[Concatenate[A, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[_Wrapper[A], P], T]:
    """Returns a method with the same arguments and documentation, which waits for the result."""

    @functools.wraps(method)
    def call(self: _Wrapper[A], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return wait_for(method(self._inner, *args, **kwargs))

    return call


class Writer(_Wrapper[AsyncWriter[T]]):
    """Stores messages in the background: exactly once, in order, and without a gap."""

    def __init__(self, inner: AsyncWriter[T], check: Callable[[], None] = lambda: None) -> None:
        super().__init__(inner)
        self._check = check

    @property
    def offset(self) -> str:
        """The end of what is stored so far."""
        return self._inner.offset

    def write(self, message: T) -> None:
        """Adds a message. Only waits if the connection can't keep up.

        Raises:
            StreamClosedError: Somebody has closed the stream. Any earlier error is raised, too.
        """
        self._check()
        wait_for(self._inner.write(message))

    def extend(self, source: Iterable[T]) -> None:
        """Writes all messages of a source. If the stream ends first, it closes the source."""
        check_source(source)
        if isinstance(source, list | tuple):
            self._check()
            return wait_for(self._inner.extend(source))
        try:
            # A generator must not begin its work for a stream that has already ended.
            self.flush()
            for message in source:
                self.write(message)
        except BaseException:
            with suppress(Exception):
                getattr(source, "close", lambda: None)()
            raise

    flush = _blocking(AsyncWriter[Any].flush)


class Stream(_Wrapper[AsyncStream[T]]):
    """A stream of JSON messages `T`, or of bytes. `Ursula.stream()` returns one."""

    @property
    def name(self) -> str:
        """Such as `shop/orders`."""
        return self._inner.name

    @property
    def content_type(self) -> str | None:
        """The type that `Ursula.stream()` was called with."""
        return self._inner.content_type

    def __repr__(self) -> str:
        return f"Stream({self.name!r})"

    create = _blocking(AsyncStream[Any].create)
    info = _blocking(AsyncStream[Any].info)
    retain = _blocking(AsyncStream[Any].retain)
    cancel = _blocking(AsyncStream[Any].cancel)
    close = _blocking(AsyncStream[Any].close)
    delete = _blocking(AsyncStream[Any].delete)
    publish_snapshot = _blocking(AsyncStream[Any].publish_snapshot)
    set_fold = _blocking(AsyncStream[Any].set_fold)
    state = _blocking(AsyncStream[Any].state)

    def append(self, message: T, *, if_match: str | None = None, seq: str | None = None) -> str:
        """Stores a message exactly once, and returns the offset after it. See `AsyncStream`."""
        return wait_for(self._inner.append(message, if_match=if_match, seq=seq))

    def extend(self, source: Iterable[T]) -> str:
        """Appends the messages of a source as they come. See `AsyncStream`."""
        with self.writer() as writer:
            writer.extend(source)
        return writer.offset

    @contextmanager
    def writer(self) -> Iterator[Writer[T]]:
        """Like `extend()`, for code that has no iterator. All is stored when the block ends."""
        with enter(self._inner.writer()) as writer:
            yield Writer(writer)

    def schedule(
        self, message: T, when: datetime | timedelta, *, key: str | None = None
    ) -> Scheduled:
        """Stores a message now, which appears at a time, or after a delay. See `AsyncStream`."""
        return wait_for(self._inner.schedule(message, when, key=key))

    def waiting(self, *, key: str | None = None) -> Iterator[Waiting[T]]:
        """Yields the messages that wait, in the order in which they will appear."""
        return iterate(self._inner.waiting(key=key))

    def read(
        self, *, on_snapshot: Callable[[Any], object] | None = None, **options: Unpack[ReadOptions]
    ) -> Iterator[T]:
        """Yields each message once, and waits for new ones. See `AsyncStream`."""
        caller = Caller()
        options["on_wait"] = caller.bind(options.get("on_wait"))
        return ReadIterator(self._inner._message_buffer(options, caller.bind(on_snapshot)), caller)

    def batches(self, **options: Unpack[ReadOptions]) -> Iterator[Batch[T]]:
        """Like `read()`, but yields what arrives together, with the position to continue from."""
        caller = Caller()
        options["on_wait"] = caller.bind(options.get("on_wait"))
        return ReadIterator(self._inner._batch_buffer(options), caller)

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


@dataclass(frozen=True, kw_only=True)
class Events(NewEvents[T]):
    """New events of one stream."""

    cancelled: threading.Event
    """Set if the handler has to stop. Its result is ignored then, and writing an answer fails."""
    _inner: AsyncEvents[T] = field(repr=False)

    def write(
        self, to: Named | str, source: Iterable[Any], **settings: Unpack[StreamSettings]
    ) -> None:
        """Writes an answer that comes bit by bit to a stream of its own. See `AsyncEvents`."""
        check_source(source)
        with self.writer(to, **settings) as writer:
            writer.extend(source)

    @contextmanager
    def writer(self, to: Named | str, **settings: Unpack[StreamSettings]) -> Iterator[Writer[Any]]:
        """Like `write()`, for code that has no iterator. The answer ends with the block."""
        self._check()
        with enter(self._inner.writer(to, **settings)) as writer:
            yield Writer(writer, self._check)
            self._check()

    def _check(self) -> None:
        if self.cancelled.is_set():
            raise concurrent.futures.CancelledError("the handler has to stop")


Handler: TypeAlias = Callable[[Events[T]], object]


def _handle(
    handler: Handler[T],
    options: ProcessOptions,
    run: Callable[[AsyncHandler[T], ProcessOptions], Coroutine[Any, Any, None]],
) -> None:
    """Calls the handler in this thread if it can, where objects such as those of sqlite3 work."""
    caller = Caller()
    needs_threads = options.get("concurrency", 1) > 1 or options.get("timeout") is not None
    threads = Threads() if needs_threads else None

    async def call(inner: AsyncEvents[T]) -> object:
        news = {one.name: getattr(inner, one.name) for one in fields(NewEvents)}
        events: Events[T] = Events(**news, cancelled=threading.Event(), _inner=inner)
        try:
            return await caller.call(lambda: check_result(handler(events)), threads)
        except asyncio.CancelledError:
            events.cancelled.set()
            raise

    if callable(output := options.get("output")):
        find: Callable[[str], Any] = output
        options = options | {"output": lambda name: caller.call(lambda: find(name), threads)}
    try:
        caller.wait_for(run(call, options))
    finally:
        if threads:
            threads.close()


class Subscription(_Wrapper[AsyncSubscription]):
    """Wakes workers when streams have new events. `Ursula.subscription()` returns one."""

    @property
    def name(self) -> str:
        """What `Ursula.subscription()` was called with."""
        return self._inner.name

    create = _blocking(AsyncSubscription.create)
    create_or_update = _blocking(AsyncSubscription.create_or_update)
    update = _blocking(AsyncSubscription.update)
    info = _blocking(AsyncSubscription.info)
    retry = _blocking(AsyncSubscription.retry)
    delete = _blocking(AsyncSubscription.delete)

    def failed(self, *, start: str | None = None) -> Iterator[FailedEvent]:
        """Yields the events that were given up, oldest first, also those that were retried."""
        return iterate(self._inner.failed(start=start))

    def work(
        self,
        handler: Handler[T],
        *,
        stop: threading.Event | None = None,
        grace: timedelta = GRACE,
        name: str | None = None,
        **options: Unpack[ProcessOptions],
    ) -> None:
        """Calls a handler with all new events, until Ctrl-C or `stop`. See `AsyncSubscription`.

        With `concurrency` or `timeout`, handlers run in other threads.
        """

        async def run(call: AsyncHandler[T], options: ProcessOptions) -> None:
            inner = _Stop(stop or threading.Event())
            work = self._inner.work(call, stop=inner, grace=grace, name=name, **options)
            await race(work, inner.follow())

        _handle(handler, options, run)


class _Stop(asyncio.Event):
    """Is set when an event of threads is."""

    def __init__(self, outer: threading.Event) -> None:
        super().__init__()
        self._outer = outer

    def is_set(self) -> bool:
        return self._outer.is_set()

    async def follow(self) -> None:
        while True:
            if self._outer.is_set():
                self.set()
            await asyncio.sleep(TICK)


class Wake(_Wrapper[AsyncWake]):
    """The new events that a webhook announces."""

    @property
    def subscription(self) -> str:
        """Its name. Check it if others can create subscriptions on your server."""
        return self._inner.subscription

    @property
    def streams(self) -> list[str]:
        """The names of the streams with new events."""
        return self._inner.streams

    def process(self, handler: Handler[T], **options: Unpack[ProcessOptions]) -> None:
        """Calls a handler with the events, and acknowledges them. See `AsyncWake`."""
        _handle(handler, options, lambda call, options: self._inner.process(call, **options))


class Ursula(_Wrapper[AsyncUrsula]):
    """A server or a cluster. All threads of a program can share one, and so can its forks.

    Args:
        url: Such as `http://127.0.0.1:4437`. With several nodes, it moves on when one fails.
        token: An access token, or a function that returns the current one for each request.
    """

    def __init__(
        self,
        url: str | Sequence[str],
        *,
        token: str | Callable[[], str] | None = None,
        **options: Unpack[ConnectOptions],
    ) -> None:
        # A slow function must not keep leases from being extended.
        inner = functools.partial(in_thread, token) if callable(token) else token
        super().__init__(AsyncUrsula(url, token=inner, **options))

    def stream(self, name: str, *, content_type: str | None = None) -> Stream[Any]:
        """Returns a stream, such as `shop/orders`, without a request. See `AsyncUrsula`."""
        return Stream(self._inner.stream(name, content_type=content_type))

    def subscription(self, name: str) -> Subscription:
        """Returns a subscription without a request. It doesn't have to exist."""
        return Subscription(self._inner.subscription(name))

    def webhook(self, body: bytes, headers: Headers) -> Wake:
        """Checks that a request is a webhook of this server, and returns its events.

        Raises:
            InvalidSignatureError: It isn't.
        """
        return Wake(wait_for(self._inner.webhook(body, headers)))

    close = _blocking(AsyncUrsula.aclose)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
