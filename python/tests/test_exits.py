"""A handler's own exit counts as an attempt, and a shutdown doesn't."""

import asyncio
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta
from typing import Any

import pytest
from subscriptions import webhook_receiver

from ursula import AsyncEvent, AsyncUrsula, Event, Events, Subscription, Ursula


def jobs_of(plain: Ursula, bucket: str, messages: list[str]) -> Subscription:
    subscription = plain.subscription(bucket)
    subscription.create(pattern=f"{bucket}/in/*", lease=timedelta(minutes=10))
    plain.stream(f"{bucket}/in/a").create()
    plain.stream(f"{bucket}/in/a").extend(messages)
    return subscription


def next_event(subscription: Subscription) -> tuple[str, int]:
    stop, seen = threading.Event(), []

    def handle(event: Event[str]) -> None:
        seen.append((event.message, event.attempt))
        stop.set()

    subscription.consume(handle, stop=stop)
    return seen[0]


@contextmanager
def on_sigterm(handler: Callable[..., object]) -> Iterator[None]:
    previous = signal.signal(signal.SIGTERM, handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, previous)


@pytest.mark.parametrize("concurrency", [1, 2])
def test_an_exit_counts_and_then_ends_the_worker(
    plain: Ursula, bucket: str, concurrency: int
) -> None:
    subscription = jobs_of(plain, bucket, ["good", "bad"])
    with pytest.raises(SystemExit, match="3"):
        subscription.consume(
            lambda event: event.message == "bad" and sys.exit(3), concurrency=concurrency
        )
    info = subscription.info()
    assert info
    assert "SystemExit(3)" in (info.last_error or "")
    assert next_event(subscription) == ("bad", 2)


def test_an_exit_in_a_batch_only_counts_for_its_own_event(plain: Ursula, bucket: str) -> None:
    def handle(events: Events[str]) -> None:
        if "bad" in events.messages:
            sys.exit()

    subscription = jobs_of(plain, bucket, ["good", "bad"])
    for _ in range(2):
        with pytest.raises(SystemExit):
            subscription.work(handle)
    assert next_event(subscription) == ("bad", 2)


def test_an_exit_lets_a_long_job_finish(plain: Ursula, bucket: str) -> None:
    has_begun, finished = threading.Event(), []

    def handle(event: Event[str]) -> None:
        if event.message == "bad":
            assert has_begun.wait(60)
            sys.exit()
        has_begun.set()
        time.sleep(0.5)
        finished.append(not event.cancelled.is_set())

    subscription = jobs_of(plain, bucket, ["bad"])
    plain.stream(f"{bucket}/in/b").create()
    plain.stream(f"{bucket}/in/b").append("long")
    with pytest.raises(SystemExit):
        subscription.consume(handle, concurrency=2, grace=timedelta(0))
    assert finished == [True]


def test_an_async_handler_that_exits_counts(url: str, plain: Ursula, bucket: str) -> None:
    async def handle(_: AsyncEvent[str]) -> None:
        sys.exit()

    async def main() -> None:
        async with AsyncUrsula(url) as client:
            await client.subscription(bucket).consume(handle)

    subscription = jobs_of(plain, bucket, ["bad"])
    with pytest.raises(SystemExit):
        asyncio.run(main())
    assert next_event(subscription) == ("bad", 2)


@pytest.mark.anyio
async def test_an_exit_in_a_webhook_counts(ursula: AsyncUrsula, bucket: str) -> None:
    async def handle(event: AsyncEvent[str]) -> None:
        attempts.append(event.attempt)
        sys.exit()

    attempts: list[int] = []
    async with webhook_receiver() as (hook, requests):
        subscription = ursula.subscription(bucket)
        await subscription.create(pattern=f"{bucket}/in/*", webhook=hook)
        await ursula.stream(f"{bucket}/in/a").create()
        await ursula.stream(f"{bucket}/in/a").append("bad")
        for _ in range(2):
            wake = await ursula.webhook(*await requests.get(), subscription=bucket)
            with pytest.raises(SystemExit):
                await wake.consume(handle)
    assert attempts == [1, 2]


def exit_after_reset(number: int, _: object) -> None:
    signal.signal(number, signal.SIG_DFL)
    sys.exit()


def exit_without_arguments(number: int, frame: object) -> None:
    del number, frame
    sys.exit()


@pytest.mark.parametrize(
    "on_signal", [lambda *_: sys.exit(), exit_after_reset, exit_without_arguments]
)
def test_an_exit_after_sigterm_does_not_count(plain: Ursula, bucket: str, on_signal: Any) -> None:
    subscription = jobs_of(plain, bucket, ["good"])
    with on_sigterm(on_signal), pytest.raises(SystemExit):
        subscription.consume(lambda _: signal.raise_signal(signal.SIGTERM))
    assert next_event(subscription) == ("good", 1)


def test_an_exit_after_ctrl_c_does_not_count(plain: Ursula, bucket: str) -> None:
    def handle(_: Event[str]) -> None:
        try:
            raise KeyboardInterrupt
        except KeyboardInterrupt:
            sys.exit(1)

    subscription = jobs_of(plain, bucket, ["good"])
    with pytest.raises(SystemExit):
        subscription.consume(handle)
    assert next_event(subscription) == ("good", 1)


@pytest.mark.parametrize("error", [SystemExit, asyncio.CancelledError])
def test_an_exit_after_stop_does_not_count(
    plain: Ursula, bucket: str, error: type[BaseException]
) -> None:
    def handle(_: Event[str]) -> None:
        stop.set()
        raise error

    stop, subscription = threading.Event(), jobs_of(plain, bucket, ["good"])
    with suppress(SystemExit):
        subscription.consume(handle, stop=stop)
    assert next_event(subscription) == ("good", 1)
