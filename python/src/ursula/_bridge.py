"""Turns async methods, iterators and context managers into blocking ones."""

import functools
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator
from contextlib import AbstractAsyncContextManager, contextmanager
from typing import Any, Concatenate

from ._caller import Caller
from ._scheduler import Scheduler, find_scheduler


def wait_for[T](coroutine: Coroutine[Any, Any, T], scheduler: Scheduler | None = None) -> T:
    return Caller().run(coroutine, scheduler=scheduler)


def iterate[T](items: AsyncIterator[T]) -> Iterator[T]:
    """Only for iterators that need no cleaning up."""
    while found := wait_for(_next_of(items)):
        yield found[0]


@contextmanager
def enter[T](manager: AbstractAsyncContextManager[T]) -> Iterator[T]:
    scheduler = find_scheduler()
    value = wait_for(_awaited(manager.__aenter__()), scheduler)
    try:
        yield value
    except BaseException as error:
        leaving = manager.__aexit__(type(error), error, error.__traceback__)
        if not wait_for(_awaited(leaving), scheduler):
            raise
    else:
        wait_for(_awaited(manager.__aexit__(None, None, None)), scheduler)


async def _next_of[T](items: AsyncIterator[T]) -> list[T]:
    async for item in items:
        return [item]
    return []


async def _awaited[T](awaitable: Awaitable[T]) -> T:
    return await awaitable


class Wrapper[A]:
    """Passes calls on to an object with async methods."""

    def __init__(self, inner: A) -> None:
        self._inner = inner


def blocking[A, **P, T](
    method: Callable[Concatenate[A, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Wrapper[A], P], T]:
    """Returns a method with the same arguments and documentation, which waits for the result."""

    @functools.wraps(method)
    def call(self: Wrapper[A], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return wait_for(method(self._inner, *args, **kwargs))

    return call
