"""Runs the background work of the blocking client, such as a writer's appends and lease renewals.

The client's logic does no I/O: it consists of coroutines that wait for futures. One lock lets only
one of them run at a time, whether here or in a caller's thread (`_caller.py`). Nothing is
registered with asyncio, so frameworks that look for a running event loop find none.
"""

import heapq
import os
import queue
import sys
import threading
import time
from asyncio import AbstractEventLoop, CancelledError, Future
from collections import deque
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from typing import Any, cast

from ._reports import log
from ._threads import IDLE, NoThreadError, are_greenlets, new_queue, start_thread, with_lock

holders: dict[int, Scheduler] = {}
"""By thread, the scheduler whose lock it holds."""
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=holders.clear)


@dataclass(order=True, slots=True)
class Timer:
    due: float
    callback: Callable[[], object] | None = field(compare=False)

    def cancel(self) -> None:
        self.callback = None


class Scheduler:
    """Has those methods of an event loop that futures and `_tasks.py` need. They need the lock.

    Its thread only exists while there are tasks or timers to run.

    Attributes:
        senders: The threads that are sending an append, for which others of its stream wait.
        is_in_caller: Whether the running coroutine is that of a blocking call, and not of a task.
    """

    def __init__(self) -> None:
        self.senders: set[int] = set()
        self.is_in_caller = False
        self._process = os.getpid()
        self._lock = threading.RLock()
        self._ready: deque[tuple[Context, Callable[..., object], tuple[object, ...]]] = deque()
        self._timers: list[Timer] = []
        self._timers_max = 0
        self._wakeups: queue.SimpleQueue[None] = new_queue()
        self._has_thread = False
        self._is_asleep = False

    def locked[T](self, function: Callable[..., T], *args: object) -> T:
        """Calls a function with the lock, from any thread."""
        thread = threading.get_ident()
        outer = holders.get(thread)
        if outer is self:
            return function(*args)
        try:
            holders[thread] = self
            return with_lock(self._lock, function, *args)
        finally:
            if outer:
                holders[thread] = outer
            else:
                holders.pop(thread, None)

    call_soon_threadsafe = locked

    def create_future(self) -> Future[Any]:
        return Future(loop=cast(AbstractEventLoop, self))

    def create_task[T](
        self, coroutine: Coroutine[Any, Any, T], *, context: Context | None = None
    ) -> ScheduledTask[T]:
        return ScheduledTask(self, coroutine, copy_context() if context is None else context)

    def call_soon(
        self, callback: Callable[..., object], *args: object, context: Context | None = None
    ) -> None:
        self._ready.append((copy_context() if context is None else context, callback, args))
        self._wake()

    def call_later(self, seconds: float, callback: Callable[[], object]) -> Timer:
        if len(self._timers) > self._timers_max:
            self._timers = sorted(timer for timer in self._timers if timer.callback)
            self._timers_max = 2 * len(self._timers) + 100
        heapq.heappush(self._timers, timer := Timer(time.monotonic() + seconds, callback))
        self._wake()
        return timer

    def call_exception_handler(self, details: dict[str, Any]) -> None:
        log.error("%s", details["message"], exc_info=details.get("exception"))

    def get_debug(self) -> bool:
        return False

    def is_closed(self) -> bool:
        return False

    def ensure_progress(self) -> float | None:
        """Runs what is due if there can be no thread. Returns when to call this again, if ever."""
        if self._ready or not self._has_thread:
            self._wake()
        return None if self._has_thread else self._run_due()

    def _wake(self) -> None:
        if not self._has_thread:
            with suppress(NoThreadError):
                start_thread("ursula scheduler", self._serve)
                self._has_thread = True
        elif self._is_asleep:
            self._wakeups.put(None)
            self._is_asleep = False

    def _serve(self) -> None:
        has_timed_out = False
        # With gevent, this is a greenlet, which a fork copies.
        while os.getpid() == self._process:
            if (seconds := self.locked(self._turn, has_timed_out)) is None:
                return
            has_timed_out = True
            with suppress(queue.Empty):
                self._wakeups.get(timeout=seconds)
                has_timed_out = False

    def _turn(self, may_end: bool) -> float | None:
        """Returns how long the thread can sleep, or None if it has to end."""
        self._is_asleep = False
        if may_end and not self._ready and not self._timers:
            self._has_thread = False
            return None
        seconds = self._run_due()
        self._is_asleep = True
        return IDLE if seconds is None else min(seconds, IDLE)

    def _run_due(self) -> float | None:
        """Returns the seconds until more is due, or None if nothing is scheduled."""
        now = time.monotonic()
        while self._timers and (self._timers[0].due <= now or not self._timers[0].callback):
            if callback := heapq.heappop(self._timers).callback:
                self._run(Context(), callback, ())
        while self._ready and time.monotonic() < now + sys.getswitchinterval():
            self._run(*self._ready.popleft())
        if self._ready:
            return 0
        return max(self._timers[0].due - time.monotonic(), 0) if self._timers else None

    def _run(
        self, context: Context, callback: Callable[..., object], args: tuple[object, ...]
    ) -> None:
        try:
            context.run(callback, *args)
        except Exception:
            log.exception("a background step of the client has failed")


class ScheduledTask[T](Future[T]):
    """Behaves like `asyncio.Task`, which only works in a running event loop."""

    def __init__(
        self, scheduler: Scheduler, coroutine: Coroutine[Any, Any, T], context: Context
    ) -> None:
        super().__init__(loop=cast(AbstractEventLoop, scheduler))
        self._coroutine = coroutine
        self._context = context
        self._awaited: Future[Any] | None = None
        self._must_cancel = False
        self._cancellations = 0
        scheduler.call_soon(self._step, context=context)

    def cancel(self, msg: object = None) -> bool:
        if self.done():
            return False
        self._cancellations += 1
        if not (self._awaited and self._awaited.cancel()):
            self._must_cancel = True
        return True

    def cancelling(self) -> int:
        return self._cancellations

    def _step(self, _: object = None) -> None:
        must_cancel, self._must_cancel, self._awaited = self._must_cancel, False, None
        try:
            self._awaited = awaited = resume(self._coroutine, must_cancel)
        except StopIteration as end:
            self.set_result(end.value)
        except CancelledError:
            super().cancel()
        except BaseException as error:
            self.set_exception(error)
        else:
            awaited.add_done_callback(self._step, context=self._context)


def resume(coroutine: Coroutine[Any, Any, Any], must_cancel: bool) -> Any:
    """Runs a coroutine until it has to wait, and returns what for."""
    awaited = coroutine.throw(CancelledError()) if must_cancel else coroutine.send(None)
    if isinstance(awaited, Future):
        # By the protocol of futures, whoever runs the coroutine resets this.
        awaited._asyncio_future_blocking = False
    return awaited


_schedulers: dict[object, tuple[Scheduler, Scheduler]] = {}


def find_scheduler() -> Scheduler:
    """Returns the scheduler for a blocking call of this thread."""
    # gevent's greenlets and sockets can't be shared with the native threads of its thread pool.
    hub = threading.get_native_id() if are_greenlets() else None
    # Earlier threads and locks are useless after a fork, and at finalization.
    key, thread = (os.getpid(), hub, sys.is_finalizing()), threading.get_ident()
    usual, nested = _schedulers.get(key) or _schedulers.setdefault(key, (Scheduler(), Scheduler()))
    # A signal handler or `__del__` must not wait for the code that it has interrupted.
    return nested if thread in holders or thread in usual.senders else usual
