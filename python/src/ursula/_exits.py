"""Tells a handler's own exit, which is a failed attempt, from a shutdown, which isn't."""

import functools
import inspect
import signal
import traceback
from asyncio import CancelledError
from contextlib import ContextDecorator
from itertools import pairwise
from types import CodeType, FrameType

SHUTDOWN_SIGNALS = {
    getattr(signal, name)
    for name in ("SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGBREAK")
    if hasattr(signal, name)
}


class HandlerExitError(RuntimeError):
    """A handler has raised something that isn't an `Exception`.

    Attributes:
        exit: What the worker ends with once the attempt is counted. None for a cancellation.
    """

    def __init__(self, cause: BaseException) -> None:
        self.exit = None if isinstance(cause, CancelledError) else cause
        super().__init__(
            f"the handler has raised {cause!r}"
            if self.exit
            else "something other than the worker has cancelled the handler"
        )


class exits_as_errors(ContextDecorator):  # noqa: N801
    """Turns the exit of the program's code into a `HandlerExitError`, unless it is a shutdown.

    `@contextmanager` would assign to each passing error, which fails for a frozen dataclass.
    """

    def __init__(self, *passing: type[BaseException]) -> None:
        self._passing: tuple[type[BaseException], ...] = (Exception, *passing)

    def __enter__(self) -> None:
        pass

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        if not (error is None or isinstance(error, self._passing) or _is_shutdown(error)):
            raise HandlerExitError(error) from error


def exit_in(error: BaseException) -> BaseException:
    """Returns what the program gets for an error that ends its worker."""
    return error.exit if isinstance(error, HandlerExitError) and error.exit else error


def _is_shutdown(error: BaseException | None) -> bool:
    """Libraries turn Ctrl-C into an exit, so this also looks at the errors that have led to it."""
    seen: set[int] = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
        # gevent kills a greenlet with GreenletExit.
        if isinstance(error, KeyboardInterrupt) or type(error).__name__ == "GreenletExit":
            return True
        if any(map(_handles_shutdown_signal, frames)):
            return True
        if isinstance(error, BaseExceptionGroup) and any(map(_is_shutdown, error.exceptions)):
            return True
        error = error.__context__
    return False


def _handles_shutdown_signal(frame: FrameType) -> bool:
    """Python runs a signal handler on top of the interrupted code, with the signal and a frame."""
    # A handler that has deleted its arguments is usually still installed.
    if frame.f_code in (_code_of(signal.getsignal(number)) for number in SHUTDOWN_SIGNALS):
        return True
    names, rest, _, values = inspect.getargvalues(frame)
    more = values.get(rest) if rest else ()
    arguments = [values.get(name) for name in names] + list(more if type(more) is tuple else ())
    return any(
        isinstance(second, FrameType) and isinstance(first, int) and first in SHUTDOWN_SIGNALS
        for first, second in pairwise(arguments)
    )


def _code_of(handler: object) -> CodeType | None:
    while isinstance(handler, functools.partial):
        handler = handler.func
    return getattr(handler, "__code__", None)
