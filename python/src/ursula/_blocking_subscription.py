"""Subscriptions and webhooks, for plain code."""

import threading
from collections.abc import Iterator
from datetime import timedelta
from typing import Unpack

from ._blocking_handler import Event, EventHandler, Events, Handler, HandlerRunner
from ._bridge import Wrapper, blocking, iterate
from ._content import to_seconds
from ._dead_letters import FailedEvent
from ._processor import OnSnapshot
from ._routine import ProcessOptions
from ._subscription import GRACE, AsyncSubscription
from ._tasks import sleep
from ._threads import TICK
from ._webhook import AsyncWake


class Subscription(Wrapper[AsyncSubscription]):
    """Wakes workers when streams have new events. `Ursula.subscription()` returns one."""

    @property
    def name(self) -> str:
        """The subscription's name."""
        return self._inner.name

    create = blocking(AsyncSubscription.create)
    create_or_update = blocking(AsyncSubscription.create_or_update)
    update = blocking(AsyncSubscription.update)
    info = blocking(AsyncSubscription.info)
    retry = blocking(AsyncSubscription.retry)
    retry_one = blocking(AsyncSubscription.retry_one)
    discard = blocking(AsyncSubscription.discard)
    delete = blocking(AsyncSubscription.delete)

    def failed(self, *, start: str | None = None) -> Iterator[FailedEvent]:
        """Yields the dead-letter queue, oldest first, including resolved dead letters."""
        return iterate(self._inner.failed(start=start))

    def consume[T](
        self,
        handler: EventHandler[T],
        *,
        on_snapshot: OnSnapshot | None = None,
        stop: threading.Event | None = None,
        grace: timedelta = GRACE,
        name: str | None = None,
        **options: Unpack[ProcessOptions],
    ) -> None:
        """Calls a handler with each new event, until Ctrl-C or `stop`. See `AsyncSubscription`.

        With `concurrency` or `timeout`, handlers run in other threads. Ctrl-C can't interrupt
        those, so it waits for them until `grace` is over, or until another Ctrl-C.
        """
        runner, seconds = HandlerRunner(options), to_seconds(grace)
        inner = _Stop(stop, runner)
        work = self._inner.consume(
            runner.handler(handler, Event),
            on_snapshot=runner.on_snapshot(on_snapshot),
            stop=inner,
            grace=grace,
            name=name,
            **runner.options,
        )
        runner.run(work, seconds)

    def work[T](
        self,
        handler: Handler[T],
        *,
        batch_size: int | None = None,
        stop: threading.Event | None = None,
        grace: timedelta = GRACE,
        name: str | None = None,
        **options: Unpack[ProcessOptions],
    ) -> None:
        """Like `consume()`, with a batch in each call. Ctrl-C releases batches immediately."""
        runner = HandlerRunner(options)
        inner = _Stop(stop, runner)
        work = self._inner.work(
            runner.handler(handler, Events),
            batch_size=batch_size,
            stop=inner,
            grace=grace,
            name=name,
            **runner.options,
        )
        runner.run(work)


class _Stop:
    """Is set when an event of threads is, and after Ctrl-C."""

    def __init__(self, outer: threading.Event | None, runner: HandlerRunner) -> None:
        self._outer = outer or threading.Event()
        self._runner = runner

    def is_set(self) -> bool:
        return self._outer.is_set() or self._runner.is_interrupted

    async def wait(self) -> None:
        while not self.is_set():
            await sleep(TICK)


class Wake(Wrapper[AsyncWake]):
    """The new events that a webhook announces."""

    @property
    def subscription(self) -> str:
        """The subscription's name."""
        return self._inner.subscription

    @property
    def bucket(self) -> str | None:
        """The subscription's bucket, if it was created below `/{bucket}/__ds/`."""
        return self._inner.bucket

    @property
    def streams(self) -> list[str]:
        """The names of the streams with new events."""
        return self._inner.streams

    def consume[T](
        self,
        handler: EventHandler[T],
        *,
        on_snapshot: OnSnapshot | None = None,
        **options: Unpack[ProcessOptions],
    ) -> None:
        """Calls a handler with each event, and acknowledges the finished ones. See `AsyncWake`."""
        runner = HandlerRunner(options)
        call, on_snapshot = runner.handler(handler, Event), runner.on_snapshot(on_snapshot)
        work = self._inner.consume(call, on_snapshot=on_snapshot, **runner.options)
        runner.run(work, to_seconds(GRACE))

    def process[T](
        self,
        handler: Handler[T],
        *,
        batch_size: int | None = None,
        **options: Unpack[ProcessOptions],
    ) -> None:
        """Calls a handler with batches of the events, and acknowledges them. See `AsyncWake`."""
        runner = HandlerRunner(options)
        call = runner.handler(handler, Events)
        runner.run(self._inner.process(call, batch_size=batch_size, **runner.options))
