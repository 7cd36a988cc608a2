"""Gets tokens from a program's function, which can fail or hang."""

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from typing import TypeAlias

AsyncToken: TypeAlias = str | Callable[[], str | Awaitable[str]]

CALL_MAX = 120.0
"""After so many seconds, a call of the function is cancelled."""


class TokenCalls:
    """The calls of the function for the attempts of one request.

    A call outlives a timeout or cancellation of its request. It may be waiting for a refresh that
    other requests share, and cancelling the call would cancel that, too.
    """

    def __init__(self, token: AsyncToken) -> None:
        self._token = token
        self._calls: set[asyncio.Task[str]] = set()

    async def get(self, timeout: float) -> str:
        """Calls the function. A late result of an earlier call counts, too."""
        # The result of a slow function may have come during the pause between two attempts.
        late = [call for call in self._calls if call.done()]
        self._calls.difference_update(late)
        for call in late:
            if not call.cancelled() and not call.exception():
                return call.result()
        token = self._token() if callable(self._token) else self._token
        if not inspect.isawaitable(token):
            return token
        call = asyncio.create_task(asyncio.wait_for(token, CALL_MAX))
        # Keeps asyncio from logging the error of a call that nobody waits for any more.
        call.add_done_callback(lambda _: call.cancelled() or call.exception())
        self._calls.add(call)
        done, self._calls = await asyncio.wait(
            self._calls, timeout=timeout, return_when=asyncio.FIRST_COMPLETED
        )
        for ended in done:
            if not ended.cancelled():
                return ended.result()
        raise TimeoutError("no result")
