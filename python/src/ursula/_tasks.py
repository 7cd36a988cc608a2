"""What asyncio lacks."""

import asyncio
import inspect
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, Generic, TypeVar

T = TypeVar("T")


class PerLoop(Generic[T]):
    """A value for each event loop.

    Connections and tasks only work in the loop that has made them, but a program can use one client
    in several calls of `asyncio.run()`, or in the processes that it forks.
    """

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values: dict[asyncio.AbstractEventLoop, T] = {}

    def get(self) -> T:
        loop = asyncio.get_running_loop()
        if loop not in self._values:
            for other in list(self._values):
                if other.is_closed():
                    self._values.pop(other, None)
            self._values[loop] = self._create()
        return self._values[loop]


async def notify(callback: Callable[[T], object], value: T) -> None:
    """Calls a function of the program, which may be async."""
    if inspect.isawaitable(result := callback(value)):
        await result


async def together(*coroutines: Coroutine[Any, Any, object]) -> None:
    """Runs all to their end. The first error cancels the others, and is raised as it is."""
    try:
        async with asyncio.TaskGroup() as group:
            for coroutine in coroutines:
                group.create_task(coroutine)
        return
    except BaseExceptionGroup as errors:
        first = errors.exceptions[0]
    raise first


async def race(*coroutines: Coroutine[Any, Any, object]) -> None:
    """Runs all until one of them ends or fails, and cancels the others."""
    tasks = [asyncio.create_task(coroutine) for coroutine in coroutines]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
    next(task for task in tasks if task in done).result()


async def clean_up(coroutine: Coroutine[Any, Any, object], seconds: float) -> None:
    """Runs the last step of a cancelled task, and ignores its errors.

    Further cancellations don't interrupt it: when `asyncio.run()` ends, it cancels all tasks, and
    then each task cancels its children again.
    """
    task = asyncio.create_task(coroutine)
    timer = asyncio.get_running_loop().call_later(seconds, task.cancel)
    while not task.done():
        with suppress(asyncio.CancelledError):
            await asyncio.wait([task])
    timer.cancel()
    if not task.cancelled():
        task.exception()  # so that asyncio doesn't log it
