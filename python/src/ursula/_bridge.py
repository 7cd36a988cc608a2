"""Lets plain code use the client for asyncio, which runs in one thread of the process."""

import asyncio
import concurrent.futures
import contextvars
import functools
import os
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator
from contextlib import AbstractAsyncContextManager, contextmanager, suppress
from queue import Empty, SimpleQueue
from typing import Any, Concatenate, Generic, ParamSpec, TypeVar

from ._tasks import PerLoop

T = TypeVar("T")
A = TypeVar("A")
P = ParamSpec("P")

THREAD = "ursula event loop"
TICK = 0.2
"""Waiting is split into parts of so many seconds, because Windows ignores Ctrl-C during one."""
END = 7.0
"""How long an interrupted call can take to clean up."""

_loops: dict[int, asyncio.AbstractEventLoop] = {}
"""By process. A fork has no thread for the loop of its parent, and must not close its sockets."""


def _loop() -> asyncio.AbstractEventLoop:
    if os.getpid() not in _loops:
        new = asyncio.new_event_loop()
        # Without a lock, which a fork could inherit while it is held.
        if _loops.setdefault(os.getpid(), new) is new:
            threading.Thread(target=new.run_forever, name=THREAD, daemon=True).start()
        else:
            new.close()
    return _loops[os.getpid()]


class Caller:
    """A thread that waits for a coroutine, and meanwhile runs the program's functions for it."""

    def __init__(self) -> None:
        self._calls: SimpleQueue[Callable[[], None]] = SimpleQueue()

    def wait_for(
        self, coroutine: Coroutine[Any, Any, T], on_interrupt: Callable[[], None] = lambda: None
    ) -> T:
        """Returns the result. Ctrl-C, for example, cancels the coroutine after `on_interrupt`."""
        loop = _loop()
        if threading.current_thread().name == THREAD:
            coroutine.close()
            raise RuntimeError("the client can't be used in its own thread, as by a log handler")
        ended: concurrent.futures.Future[asyncio.Task[T]] = concurrent.futures.Future()
        tasks: list[asyncio.Task[T]] = []

        def end(task: asyncio.Task[T]) -> None:
            if not task.cancelled():
                task.exception()  # so that asyncio doesn't log it after an interruption
            ended.set_result(task)
            self._calls.put(lambda: None)

        def begin() -> None:
            tasks.append(loop.create_task(coroutine))
            tasks[0].add_done_callback(end)

        # The task gets the context variables of this thread.
        loop.call_soon_threadsafe(begin)
        try:
            while not ended.done():
                self._next()()
        except BaseException:
            try:
                on_interrupt()
            finally:
                loop.call_soon_threadsafe(lambda: tasks[0].cancel())
                concurrent.futures.wait([ended], END)
            raise
        return ended.result().result()

    async def call(self, function: Callable[[], T], threads: "Threads | None" = None) -> T:
        """Runs a function in the waiting thread, or in one of `threads`."""
        outcome: concurrent.futures.Future[tuple[Any, Exception | None]]
        outcome = concurrent.futures.Future()
        context = contextvars.copy_context()

        def run() -> None:
            if not outcome.set_running_or_notify_cancel():
                return
            try:
                outcome.set_result((context.run(function), None))
            except Exception as error:
                # Not as the exception of the future, which can't hold StopIteration.
                outcome.set_result((None, error))
            except BaseException as error:
                # SystemExit, for example, ends the call that the program is waiting for.
                self._calls.put(functools.partial(_throw, error))

        (threads.start if threads else self._calls.put)(run)
        result, error = await asyncio.wrap_future(outcome)
        if error is not None:
            raise error
        found: T = result
        return found

    def bind(self, callback: Callable[[T], object] | None) -> Callable[[T], object] | None:
        """Returns an async function that runs a callback in the waiting thread."""
        if callback is None:
            return None
        return lambda value: self.call(functools.partial(callback, value))

    def _next(self) -> Callable[[], None]:
        while True:
            with suppress(Empty):
                return self._calls.get(timeout=TICK)


class Threads:
    """As many threads as there are calls. Unlike an executor's, they don't keep a process alive."""

    def __init__(self) -> None:
        self._calls: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._idle = threading.Semaphore(0)
        self._running = 0
        self._change = threading.Condition()

    def start(self, call: Callable[[], None]) -> None:
        self._count(1)
        if not self._idle.acquire(blocking=False):
            threading.Thread(target=self._serve, name="ursula handler", daemon=True).start()
        self._calls.put(call)

    def wait_until_idle(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        with self._change:
            while self._running and (left := deadline - time.monotonic()) > 0:
                self._change.wait(min(left, TICK))

    def close(self) -> None:
        self._calls.put(None)

    def _serve(self) -> None:
        while call := self._calls.get():
            call()
            self._idle.release()
            self._count(-1)
        self._calls.put(None)

    def _count(self, change: int) -> None:
        with self._change:
            self._running += change
            self._change.notify_all()


_threads = PerLoop(Threads)


async def in_thread(function: Callable[[], T]) -> T:
    """Like `asyncio.to_thread()`, but calls that hang don't hold up later ones."""
    return await Caller().call(function, _threads.get())


def wait_for(coroutine: Coroutine[Any, Any, T]) -> T:
    return Caller().wait_for(coroutine)


def iterate(items: AsyncIterator[T]) -> Iterator[T]:
    """Only for iterators that need no cleaning up."""
    while found := wait_for(_next_of(items)):
        yield found[0]


@contextmanager
def enter(manager: AbstractAsyncContextManager[T]) -> Iterator[T]:
    value = wait_for(_awaited(manager.__aenter__()))
    try:
        yield value
    except Exception as error:
        if not wait_for(_awaited(manager.__aexit__(type(error), error, error.__traceback__))):
            raise
    except BaseException:
        # Ctrl-C, for example, would end the event loop.
        cancelled = asyncio.CancelledError()
        wait_for(_awaited(manager.__aexit__(type(cancelled), cancelled, None)))
        raise
    else:
        wait_for(_awaited(manager.__aexit__(None, None, None)))


async def _next_of(items: AsyncIterator[T]) -> list[T]:
    async for item in items:
        return [item]
    return []


async def _awaited(awaitable: Awaitable[T]) -> T:
    return await awaitable


def _throw(error: BaseException) -> None:
    raise error


class Wrapper(Generic[A]):
    """Passes calls on to an object of the client for asyncio."""

    def __init__(self, inner: A) -> None:
        self._inner = inner


def blocking(
    method: Callable[Concatenate[A, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Wrapper[A], P], T]:
    """Returns a method with the same arguments and documentation, which waits for the result."""

    @functools.wraps(method)
    def call(self: Wrapper[A], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return wait_for(method(self._inner, *args, **kwargs))

    return call
