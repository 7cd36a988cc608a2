"""The blocking client. It runs the coroutines of `AsyncUrsula` without an event loop."""

import functools
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Self, Unpack

from ._blocking_stream import Stream
from ._blocking_subscription import Subscription, Wake
from ._bridge import Wrapper, blocking, iterate, wait_for
from ._bucket import AsyncBucket
from ._client import AsyncUrsula, ConnectOptions
from ._listing import ListedStream
from ._offload import in_thread
from ._token import AsyncToken
from ._token_cache import AsyncCachedToken
from ._webhook import Accepted, Headers


class Bucket(Wrapper[AsyncBucket]):
    """A bucket: the first part of a stream's name. See `AsyncBucket`."""

    create = blocking(AsyncBucket.create)
    set_quota = blocking(AsyncBucket.set_quota)
    usage = blocking(AsyncBucket.usage)
    set_fold = blocking(AsyncBucket.set_fold)
    delete_streams = blocking(AsyncBucket.delete_streams)

    def streams(self, prefix: str = "", *, after: str | None = None) -> Iterator[ListedStream]:
        """Yields the bucket's streams, sorted by name. See `AsyncBucket`."""
        return iterate(self._inner.streams(prefix, after=after))


class CachedToken(Wrapper[AsyncCachedToken]):
    """A token function for `Ursula` that doesn't call yours for each request.

    See `AsyncCachedToken`.
    """

    def __init__(self, fetch: Callable[[], str | None]) -> None:
        super().__init__(AsyncCachedToken(functools.partial(in_thread, fetch)))

    __call__ = blocking(AsyncCachedToken.__call__)

    def clear(self) -> None:
        """Forgets the token, as after a logout or a change of user. See `AsyncCachedToken`."""
        self._inner.clear()


class Ursula(Wrapper[AsyncUrsula]):
    """A client for a server or a cluster. Threads and forked processes can share one client.

    Args:
        url: The server's URL, such as `http://127.0.0.1:4437`. With several nodes, the client fails
            over between them.
        token: A bearer token, or a function that returns the current one for each request.
            Wrap one that fetches its token in `CachedToken`.
    """

    def __init__(
        self,
        url: str | Sequence[str],
        *,
        token: str | Callable[[], str | None] | None = None,
        **options: Unpack[ConnectOptions],
    ) -> None:
        inner: AsyncToken | None = token
        if callable(token) and not isinstance(token, CachedToken):
            # A slow function must not keep leases from being extended.
            inner = functools.partial(in_thread, token)
        super().__init__(AsyncUrsula(url, token=inner, **options))

    def stream(
        self, name: str, *, content_type: str | None = None, by_alias: bool | None = None
    ) -> Stream[Any]:
        """Returns a stream, such as `shop/orders`, without a request. See `AsyncUrsula`."""
        return Stream(self._inner.stream(name, content_type=content_type, by_alias=by_alias))

    def bucket(self, name: str) -> Bucket:
        """Returns a bucket without a request. It doesn't have to exist."""
        return Bucket(self._inner.bucket(name))

    def subscription(self, name: str) -> Subscription:
        """Returns a subscription without a request. It doesn't have to exist."""
        return Subscription(self._inner.subscription(name))

    def webhook(
        self,
        body: bytes,
        headers: Headers,
        *,
        subscription: Accepted,
        bucket: str | None = None,
    ) -> Wake:
        """Verifies the signature of a webhook, and returns its events. See `AsyncUrsula`."""
        wake = self._inner.webhook(body, headers, subscription=subscription, bucket=bucket)
        return Wake(wait_for(wake))

    close = blocking(AsyncUrsula.aclose)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
