"""Concurrency for the client's logic, on asyncio's event loop or the blocking client's scheduler.

The logic uses these functions instead of asyncio's, which need a running event loop.
"""

import asyncio
import inspect
import threading
from asyncio import CancelledError, Future
from collections import deque
from collections.abc import Callable, Collection, Coroutine
from contextlib import suppress
from contextvars import Context
from typing import Any

from ._scheduler import ScheduledTask, Scheduler, holders
from ._scheduler import Timer as ScheduledTimer

type Runtime = asyncio.AbstractEventLoop | Scheduler
type Task[T] = asyncio.Task[T] | ScheduledTask[T]
type Timer = asyncio.TimerHandle | ScheduledTimer


def runtime() -> Runtime:
    """Returns what runs the current coroutine."""
    return holders.get(threading.get_ident()) or asyncio.get_running_loop()


def can_block() -> bool:
    """Whether this runs in the thread of a blocking call, where I/O needs no other thread."""
    scheduler = holders.get(threading.get_ident())
    return scheduler is not None and scheduler.is_in_caller


class PerRuntime[T]:
    """A value for each runtime.

    Connections and tasks only work where they were created, but a program can use one client in
    several calls of `asyncio.run()`, or in the processes that it forks.
    """

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values: dict[Runtime, T] = {}

    def get(self) -> T:
        current = runtime()
        if current not in self._values:
            for other in list(self._values):
                if other.is_closed():
                    self._values.pop(other, None)
            self._values[current] = self._create()
        return self._values[current]

    def all(self) -> list[T]:
        """Returns the values of all runtimes, which may belong to other threads."""
        return list(self._values.values())


def identity_of(context: Context) -> object:
    """Is equal for contexts with the same values, as long as those exist."""
    return frozenset((variable, id(value)) for variable, value in context.items())


def new_future() -> Future[Any]:
    return runtime().create_future()


def resolve[T](future: Future[T], value: T) -> None:
    """Sets a result, unless the future has one or was cancelled."""
    if not future.done():
        future.set_result(value)


def reject(future: Future[Any], error: BaseException) -> None:
    """Like `resolve()`. The error isn't logged if the future's waiter is cancelled meanwhile."""
    if not future.done():
        future.set_exception(error)
        future.exception()


def spawn[T](coroutine: Coroutine[Any, Any, T], context: Context | None = None) -> Task[T]:
    return runtime().create_task(coroutine, context=context)


def spawn_quietly[T](coroutine: Coroutine[Any, Any, T], context: Context | None = None) -> Task[T]:
    """Starts a task whose error isn't logged if nobody asks for its result."""
    task = spawn(coroutine, context)
    task.add_done_callback(lambda _: task.cancelled() or task.exception())
    return task


async def wait_any(futures: Collection[Future[Any]], timeout: float | None = None) -> None:
    """Waits until one is done, or for a time. Neither that nor a cancellation affects them."""
    woken = new_future()

    def wake(_: object = None) -> None:
        resolve(woken, None)

    timer = None if timeout is None else runtime().call_later(timeout, wake)
    for future in futures:
        future.add_done_callback(wake)
    try:
        await woken
    finally:
        if timer:
            timer.cancel()
        for future in futures:
            future.remove_done_callback(wake)


async def sleep(seconds: float) -> None:
    await wait_any((), seconds)


class Flag:
    """Like `asyncio.Event`."""

    def __init__(self) -> None:
        self._set = new_future()

    def is_set(self) -> bool:
        return self._set.done()

    def set(self) -> None:
        resolve(self._set, None)

    def clear(self) -> None:
        if self.is_set():
            self._set = new_future()

    async def wait(self) -> None:
        if not self.is_set():
            await wait_any([self._set])


class Semaphore:
    """Like `asyncio.Semaphore`."""

    def __init__(self, count: int) -> None:
        self._free = count
        self._turns: deque[Future[None]] = deque()

    async def acquire(self) -> None:
        if self._free:
            self._free -= 1
            return
        self._turns.append(turn := new_future())
        try:
            await turn
        except CancelledError:
            if not turn.cancelled():
                self.release()
            raise

    def release(self) -> None:
        while self._turns:
            if not (turn := self._turns.popleft()).done():
                turn.set_result(None)
                return
        self._free += 1

    async def __aenter__(self) -> None:
        await self.acquire()

    async def __aexit__(self, *_: object) -> None:
        self.release()


async def notify[*Ts](callback: Callable[[*Ts], object], *values: *Ts) -> None:
    """Calls a function of the program, which may be async."""
    if inspect.isawaitable(result := callback(*values)):
        await result


async def cancel_all(tasks: Collection[Future[Any]]) -> None:
    """Cancels tasks and waits for their end, even if this is cancelled meanwhile."""
    cancellation = None
    for task in [task for task in tasks if task.cancel()]:
        while not task.done():
            try:
                await wait_any([task])
            except CancelledError as error:
                cancellation = error
    if cancellation:
        raise cancellation


async def together(*coroutines: Coroutine[Any, Any, object]) -> None:
    """Runs all to their end. The first error cancels the others, and is raised as it is."""
    tasks = [spawn_quietly(coroutine) for coroutine in coroutines]
    try:
        while tasks:
            await wait_any(tasks)
            for task in [task for task in tasks if task.done()]:
                tasks.remove(task)
                task.result()
    finally:
        await cancel_all(tasks)


async def race(*coroutines: Coroutine[Any, Any, object]) -> None:
    """Runs all until one of them ends or fails, and cancels the others."""
    tasks = [spawn_quietly(coroutine) for coroutine in coroutines]
    try:
        await wait_any(tasks)
        first = next(task for task in tasks if task.done())
    finally:
        await cancel_all(tasks)
    first.result()


async def clean_up(coroutine: Coroutine[Any, Any, object], seconds: float) -> None:
    """Runs the last step of a cancelled task, and ignores its errors.

    Further cancellations don't interrupt it: when `asyncio.run()` ends, it cancels all tasks, and
    then each task cancels its children again.
    """
    task = spawn_quietly(coroutine)
    timer = runtime().call_later(seconds, task.cancel)
    while not task.done():
        with suppress(CancelledError):
            await wait_any([task])
    timer.cancel()
