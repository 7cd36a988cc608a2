"""Runs the coroutine of a blocking call, and its I/O, in the thread that has made the call."""

import functools
import inspect
import math
import queue
import sys
import threading
import time
from asyncio import CancelledError, Future
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import copy_context
from typing import Any

from ._scheduler import Scheduler, find_scheduler, holders, resume
from ._tasks import new_future, resolve, runtime
from ._threads import TICK, Threads, new_queue

type Inbox = queue.SimpleQueue[Callable[[], object] | None]
"""The program's functions for a waiting thread. None only wakes it."""

END = 7.0
"""How many seconds an interrupted call can take to clean up."""


class Caller:
    """A thread that runs a coroutine, and the program's functions that it or its tasks call."""

    def __init__(self) -> None:
        self._inbox: Inbox = new_queue()

    def run[T](
        self,
        coroutine: Coroutine[Any, Any, T],
        *,
        scheduler: Scheduler | None = None,
        on_interrupt: Callable[[], None] = lambda: None,
    ) -> T:
        """Returns the result. Ctrl-C, for example, cancels the coroutine after `on_interrupt`.

        Args:
            scheduler: That of an earlier call whose tasks this one depends on.
        """
        thread, scheduler = threading.get_ident(), scheduler or find_scheduler()
        if holders.get(thread) is scheduler:
            coroutine.close()
            raise RuntimeError("reentrant call: a signal or __del__ has interrupted the client")
        call = _Call(scheduler, coroutine, self._inbox)
        try:
            return call.finish()
        except BaseException:
            if inspect.getcoroutinestate(coroutine) != inspect.CORO_CLOSED:
                try:
                    on_interrupt()
                finally:
                    call.cancel()
            raise

    async def call[T](self, function: Callable[[], T], threads: Threads | None = None) -> T:
        """Runs a function of the program in the waiting thread, or in one of `threads`."""
        post, context = runtime().call_soon_threadsafe, copy_context()
        outcome: Future[tuple[Any, Exception | None]] = new_future()

        def run() -> None:
            if outcome.cancelled():
                return
            try:
                post(resolve, outcome, (context.run(function), None))
            except Exception as error:
                # Not as the exception of the future, which can't hold StopIteration.
                post(resolve, outcome, (None, error))
            except BaseException as error:
                # SystemExit, for example, ends the call that the program is waiting for.
                self._inbox.put(functools.partial(_throw, error))
                # A reader's task outlives that call, and must not hang in the next one.
                self._inbox.put(lambda: post(outcome.cancel))

        (threads.start if threads else self._inbox.put)(run)
        result, error = await outcome
        if error is not None:
            raise error
        found: T = result
        return found

    def bind[*Ts](self, callback: Callable[[*Ts], object] | None) -> Callable[[*Ts], object] | None:
        """Returns an async function that runs a callback in the waiting thread."""
        if callback is None:
            return None
        return lambda *values: self.call(lambda: callback(*values))


class _Call[T]:
    """Alternates between a step of a coroutine, with the lock, and a wait or I/O without it."""

    def __init__(
        self, scheduler: Scheduler, coroutine: Coroutine[Any, Any, T], inbox: Inbox
    ) -> None:
        self._scheduler = scheduler
        self._coroutine = coroutine
        self._inbox = inbox
        self._awaited: Any = None
        self._must_cancel = False
        self._deadline = math.inf

    def finish(self) -> T:
        while True:
            try:
                self._scheduler.locked(self._step)
            except StopIteration as end:
                result: T = end.value
                return result
            if isinstance(self._awaited, Future):
                self._wait(self._awaited)
            else:
                self._awaited()

    def cancel(self) -> None:
        """Lets the coroutine clean up. No function of the program runs any more."""
        self._inbox = new_queue()
        self._must_cancel, self._deadline = True, time.monotonic() + END
        with suppress(CancelledError, Exception):
            self.finish()

    def _step(self) -> None:
        must_cancel, self._must_cancel = self._must_cancel, False
        if must_cancel and isinstance(self._awaited, Future):
            self._awaited.cancel()
        hooks = sys.get_asyncgen_hooks()
        try:
            # An event loop in this thread would adopt the call's generators, and close them.
            sys.set_asyncgen_hooks(None, None)
            self._scheduler.is_in_caller = True
            self._awaited = resume(self._coroutine, must_cancel)
        finally:
            self._scheduler.is_in_caller = False
            sys.set_asyncgen_hooks(*hooks)
        if isinstance(self._awaited, Future):
            self._awaited.add_done_callback(lambda _: self._inbox.put(None))

    def _wait(self, future: Future[Any]) -> None:
        while not future.done():
            if time.monotonic() > self._deadline:
                raise TimeoutError
            due = self._scheduler.locked(self._scheduler.ensure_progress)
            try:
                call = self._inbox.get(timeout=TICK if due is None else min(due, TICK))
            except queue.Empty:
                continue
            if call:
                call()


def _throw(error: BaseException) -> None:
    raise error
