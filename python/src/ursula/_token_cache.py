"""Keeps a token until shortly before it expires.

The client can't do that by itself: only the program knows when its user logs out, and in a backend,
a token function may return the token of whoever calls it.
"""

import inspect
import itertools
import math
import time
from dataclasses import dataclass

from ._jwt import lifetime_of
from ._tasks import PerRuntime, Task, runtime, spawn_quietly, wait_any
from ._token import CALL_MAX, TokenFunction

# All times are in seconds.
RENEW_BEFORE = 60.0
"""A token is renewed this long before it expires, but not in the first 3/4 of its lifetime."""
UNKNOWN_RENEW = 60.0
"""How often a token without a known lifetime is renewed."""
RENEW_AGAIN = 5.0
"""The pause between two renewals of one token."""
FORBIDDEN_RENEW = 30.0
"""The pause between two renewals after a 403, which most new tokens get, too."""
SHARE_MAX = 2.5
"""An older fetch may hang, so new calls start another. Requests ask again after three seconds."""


class Start:
    """When a fetch has begun."""

    def __init__(self, number: int) -> None:
        self.number = number
        self._wall = time.time()
        self._monotonic = time.monotonic()

    @property
    def age(self) -> float:
        """The wall clock can be set back, and the monotonic one can stop during a sleep."""
        return max(time.time() - self._wall, time.monotonic() - self._monotonic)


@dataclass(repr=False)
class Kept:
    """A token, with times that count from its fetch."""

    token: str
    start: Start
    lifetime: float
    renew_at: float


class AsyncCachedToken:
    """A token function for `AsyncUrsula` that doesn't call yours for each request.

    Concurrent requests share one call. A JWT is renewed in the background shortly before it
    expires, even if the machine's clock is wrong. A token without `iat` and `exp` is renewed after
    a minute. If your function raises or hangs, the old token is used while it is valid. If it
    returns no token, or the server responds with 401, the old one is forgotten. A 403 starts a
    renewal, at most every 30 seconds.

    A cache is for one user at a time. Pass it as `token` itself: from within another function, it
    doesn't learn of a 401 or 403.
    """

    def __init__(self, fetch: TokenFunction) -> None:
        self._fetch = fetch
        self._kept: Kept | None = None
        self._fetches: PerRuntime[dict[Task[str | None], Start]] = PerRuntime(dict)
        # With numbers, a late result replaces no newer one, and undoes no `clear()`.
        self._numbers = itertools.count(1)
        self._settled = 0
        self._cleared = 0
        self._forbidden: Start | None = None
        """When a 403 has last started a renewal."""

    async def __call__(self) -> str | None:
        """Returns the token, or None if there is none."""
        kept = self._current()
        if kept and (age := kept.start.age) < kept.lifetime:
            if age >= kept.renew_at:
                kept.renew_at = age + RENEW_AGAIN
                # If an error lasts, callers get it once the token has expired.
                self._shared_fetch()
            return kept.token
        fetch = self._shared_fetch()
        # A caller that is cancelled must not cancel the fetch of the others.
        await wait_any([fetch])
        if fetch.cancelled():
            raise TimeoutError("the function for the token has no result")
        return fetch.result()

    def clear(self) -> None:
        """Forgets the token, as after a logout or a change of user. Any thread can call this.

        The result of a fetch in flight only goes to the calls that wait for it.
        """
        self._cleared = next(self._numbers)
        self._forbidden = None

    def _renew(self, token: str) -> None:
        """Renews a token that has got 403 in the background. A new one may allow more."""
        kept, last = self._current(), self._forbidden
        if not kept or kept.token.strip() != token or (last and last.age < FORBIDDEN_RENEW):
            return
        self._forbidden = Start(kept.start.number)
        self._shared_fetch()

    def _forget(self, token: str) -> None:
        """Forgets a token that the server has rejected."""
        if (kept := self._kept) and kept.token.strip() == token:
            self._kept = None

    def _current(self) -> Kept | None:
        kept = self._kept
        return kept if kept and kept.start.number > self._cleared else None

    def _shared_fetch(self) -> Task[str | None]:
        fetches = self._fetches.get()
        for fetch, start in fetches.items():
            if not fetch.done() and start.number > self._cleared and start.age < SHARE_MAX:
                return fetch
        start = Start(next(self._numbers))
        fetch = spawn_quietly(self._fetch_and_keep(start))
        fetches[fetch] = start
        limit = runtime().call_later(CALL_MAX, fetch.cancel)
        fetch.add_done_callback(lambda _: limit.cancel())
        fetch.add_done_callback(lambda _: fetches.pop(fetch))
        return fetch

    async def _fetch_and_keep(self, start: Start) -> str | None:
        result = self._fetch()
        token = await result if inspect.isawaitable(result) else result
        if start.number < self._cleared:
            return token
        kept = self._current()
        if start.number < self._settled:
            return kept.token if kept else None
        self._settled = start.number
        # A provider's SDK may return the same JWT again, which doesn't make it last longer.
        if not (kept and kept.token == token and kept.lifetime < math.inf):
            self._kept = _keep(token, start) if isinstance(token, str) and token else None
        return token


def _keep(token: str, start: Start) -> Kept:
    lifetime = lifetime_of(token)
    if lifetime is None:
        return Kept(token, start, math.inf, UNKNOWN_RENEW)
    return Kept(token, start, lifetime, lifetime - min(RENEW_BEFORE, lifetime / 4))
