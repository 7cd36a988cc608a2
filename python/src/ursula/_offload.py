"""Lets the client's logic wait for a function that blocks."""

import types
from collections.abc import Callable, Generator
from contextlib import suppress
from contextvars import copy_context

from ._tasks import PerRuntime, can_block, new_future, reject, resolve, runtime
from ._threads import NoThreadError, Threads

_threads = PerRuntime(lambda: Threads("ursula I/O"))


async def in_thread[T](function: Callable[[], T], *, is_long: bool = False) -> T:
    """Like `asyncio.to_thread()`, with the client's own threads.

    At interpreter shutdown there may be none. The function then blocks the runtime.

    Args:
        is_long: Raise `NoThreadError` in that case.
    """
    owner, context, outcome = runtime(), copy_context(), new_future()

    def settle(how: Callable[..., None], value: object) -> None:
        # The event loop may be closed by now.
        with suppress(RuntimeError):
            owner.call_soon_threadsafe(how, outcome, value)

    def run() -> None:
        try:
            settle(resolve, context.run(function))
        except StopIteration:
            settle(reject, RuntimeError("the function has raised StopIteration"))
        except BaseException as error:
            settle(reject, error)

    try:
        _threads.get().start(run)
    except NoThreadError:
        if is_long:
            raise
        return function()
    result: T = await outcome
    return result


async def blocking_io[T](function: Callable[[], T], *, is_long: bool) -> T:
    """Runs a function in the caller's thread, or in another one for a background task.

    In the caller's thread, any exception counts as an interruption, like Ctrl-C. So the function
    has to return its errors.
    """
    if not can_block():
        return await in_thread(function, is_long=is_long)
    results: list[T] = []
    await _in_caller(lambda: results.append(function()))
    return results[0]


@types.coroutine
def _in_caller(call: Callable[[], None]) -> Generator[Callable[[], None]]:
    """`Caller` runs what is yielded here, without the scheduler's lock."""
    yield call
