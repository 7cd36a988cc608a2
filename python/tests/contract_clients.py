"""Lets the contract driver treat both clients alike.

The driver's commands are coroutines. With the blocking client they never suspend, and each runs in
a greenlet of gevent, which can be interrupted, or in a thread, which can't.
"""

import asyncio
import inspect
import sys
import threading
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

MODE = sys.argv[1]
"""`asyncio`, `threads` or `gevent`."""
IS_ASYNC = MODE == "asyncio"
Event: Any = asyncio.Event if IS_ASYNC else threading.Event
Cancelled: Any = sys.modules["gevent"].GreenletExit if MODE == "gevent" else asyncio.CancelledError
"""What interrupts a command. In a blocking handler, a `CancelledError` only fails the job."""


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


async def collect(items: Any) -> list[Any]:
    return [item async for item in items] if IS_ASYNC else list(items)


def finish(coroutine: Coroutine[Any, Any, Any]) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("a blocking call has suspended")


def callback(function: Callable[..., Coroutine[Any, Any, Any]]) -> Any:
    return function if IS_ASYNC else lambda *args: finish(function(*args))


def source_of(messages: list[object], fails: bool) -> Any:
    def source(pause: float) -> Iterator[object]:
        for message in messages:
            yield message
            time.sleep(pause)
        if fails:
            raise RuntimeError("the source has failed")

    async def async_source() -> AsyncIterator[object]:
        for message in source(0):
            yield message
            await asyncio.sleep(0.005)

    return async_source() if IS_ASYNC else source(0.005)


class Running:
    """A coroutine that runs concurrently with others."""

    def __init__(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        self._handle: Any
        if IS_ASYNC:
            self._handle = asyncio.create_task(coroutine)
        elif MODE == "gevent":
            self._handle = sys.modules["gevent"].spawn(finish, coroutine)
        else:
            self._handle = ThreadPoolExecutor(1).submit(finish, coroutine)

    async def result(self) -> Any:
        if IS_ASYNC:
            return await self._handle
        return self._handle.get() if MODE == "gevent" else self._handle.result()

    def cancel(self) -> None:
        if MODE == "gevent":
            self._handle.kill(Cancelled, block=False)
        else:
            self._handle.cancel()
