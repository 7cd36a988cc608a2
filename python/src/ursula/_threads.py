"""The client's own threads, so that it never waits for an executor that the program has filled."""

# These modules are used by attribute, because gevent may patch them after this import.
import _queue
import queue
import threading
import time
from collections.abc import Callable
from typing import Any

IDLE = 2.0
"""A thread ends after this many seconds without work."""
TICK = 0.2
"""Waits are split into parts of this many seconds, because Windows ignores Ctrl-C during one."""


class NoThreadError(RuntimeError):
    """Python can't start a thread, as at interpreter shutdown."""


def are_greenlets() -> bool:
    """Whether gevent has replaced threads."""
    return threading.get_ident.__module__ != "_thread"


def new_queue() -> queue.SimpleQueue[Any]:
    """gevent patches `queue` even if it leaves threads alone, which can't share its queues."""
    return queue.SimpleQueue() if are_greenlets() else _queue.SimpleQueue()


def with_lock[T](lock: threading.RLock, function: Callable[..., T], *args: object) -> T:
    """A signal at the start of `with lock` would leave it locked."""
    try:
        lock.acquire()
        return function(*args)
    finally:
        try:  # noqa: SIM105
            lock.release()
        except RuntimeError:
            # The signal came before this thread had the lock.
            pass


def start_thread(name: str, run: Callable[[], object]) -> None:
    """Starts a thread that doesn't keep the process alive."""
    try:
        threading.Thread(target=run, name=name, daemon=True).start()
    except RuntimeError as cause:
        raise NoThreadError(f"this call needs a thread: {cause}") from cause


class Threads:
    """As many threads as there are calls, so that a call that hangs delays no other."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._calls: queue.SimpleQueue[Callable[[], None]] = new_queue()
        self._lock = threading.RLock()
        self._idle = 0
        self._running = 0

    def start(self, call: Callable[[], None]) -> None:
        with_lock(self._lock, self._start, call)

    def wait_until_idle(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while self._running and time.monotonic() < deadline:
            time.sleep(0.01)

    def _start(self, call: Callable[[], None]) -> None:
        if self._idle > 0:
            self._idle -= 1
        else:
            start_thread(self._name, self._serve)
        self._running += 1
        self._calls.put(call)

    def _serve(self) -> None:
        while call := self._next():
            try:
                call()
            finally:
                with self._lock:
                    self._running -= 1
            with self._lock:
                self._idle += 1

    def _next(self) -> Callable[[], None] | None:
        while True:
            try:
                return self._calls.get(timeout=IDLE)
            except queue.Empty:
                with self._lock:
                    if self._idle > 0:
                        self._idle -= 1
                        return None
