"""Gets tokens from a program's function, which can fail or hang."""

import inspect
from collections.abc import Awaitable, Callable

from ._content import to_header
from ._tasks import Task, runtime, spawn_quietly, wait_any

type TokenFunction = Callable[[], str | Awaitable[str | None] | None]
type AsyncToken = str | TokenFunction

CALL_MAX = 120.0
"""After so many seconds, a call of the function is cancelled."""


class NoTokenError(Exception):
    """The function has failed, or has no result in time."""

    def __init__(self, cause: Exception, *, is_raised: bool = False) -> None:
        self.cause = cause
        self.is_raised = is_raised
        """Whether the function itself has raised the cause."""


class TokenCalls:
    """The calls of the function for the attempts of one request.

    A call outlives a timeout or cancellation of its request. It may be waiting for a refresh that
    other requests share, and cancelling the call would cancel that, too.
    """

    def __init__(self, token: AsyncToken) -> None:
        self._token = token
        self._calls: set[Task[str | None]] = set()

    async def next(self, timeout: float) -> str:
        """Returns a token that fits into a header, or an empty one. Raises `NoTokenError`."""
        token = await self._get(timeout)
        if not isinstance(token, str):
            raise NoTokenError(TypeError(f"a token must be a str, not a {type(token).__name__}"))
        try:
            return to_header("the token", token.strip())
        except ValueError as cause:
            raise NoTokenError(cause) from None

    async def _get(self, timeout: float) -> str | None:
        """Calls the function. A late result of an earlier call counts, too."""
        # The result of a slow function may have come during the pause between two attempts.
        late = [call for call in self._calls if call.done()]
        self._calls.difference_update(late)
        for call in late:
            if not call.cancelled() and not call.exception():
                return call.result()
        try:
            token = self._token() if callable(self._token) else self._token
        except Exception as cause:
            raise NoTokenError(cause, is_raised=True) from None
        if isinstance(token, str) or not inspect.isawaitable(token):
            return token
        self._calls.add(call := spawn_quietly(_result_of(token)))
        limit = runtime().call_later(CALL_MAX, call.cancel)
        call.add_done_callback(lambda _: limit.cancel())
        await wait_any(self._calls, timeout)
        done = [call for call in self._calls if call.done()]
        self._calls.difference_update(done)
        for ended in done:
            if not ended.cancelled():
                return ended.result()
        raise NoTokenError(TimeoutError("no result"))


async def _result_of(token: Awaitable[str | None]) -> str | None:
    try:
        return await token
    except Exception as cause:
        raise NoTokenError(cause, is_raised=True) from None
