"""The client for asyncio."""

import ssl
from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Any, Self, TypedDict, Unpack

from ._bridge import Wrapper
from ._bucket import AsyncBucket
from ._connection import Connection
from ._content import to_seconds
from ._output import Named
from ._producer import Producers
from ._stream import AsyncStream, check_names
from ._subscription import AsyncSubscription
from ._tasks import PerRuntime
from ._token import AsyncToken
from ._transport import CustomTransport
from ._webhook import Accepted, AsyncWake, Headers, Keys, acceptor_of


class ConnectOptions(TypedDict, total=False):
    """How to reach the server."""

    retry_for: timedelta
    """How long to repeat a request that the server can't answer, by default 30 seconds."""
    headers: Mapping[str, str]
    """Added to every request."""
    tls: ssl.SSLContext | None
    """For your own authority, or a certificate of the client."""
    transport: CustomTransport | None
    """An httpx transport that sends the requests instead, for example in tests."""


class AsyncUrsula:
    """An asyncio client for a server or a cluster. Create one for the whole program.

    Args:
        url: The server's URL, such as `http://127.0.0.1:4437`. With several nodes, the client fails
            over between them.
        token: A bearer token, or a function that returns the current one for each request.
            Wrap one that fetches its token in `AsyncCachedToken`.
    """

    def __init__(
        self,
        url: str | Sequence[str],
        *,
        token: AsyncToken | None = None,
        **options: Unpack[ConnectOptions],
    ) -> None:
        check_names(options, ConnectOptions)
        connection = self._connection = Connection(
            url,
            token=token._inner if isinstance(token, Wrapper) else token,
            retry_for=to_seconds(options.get("retry_for", timedelta(seconds=30))),
            headers=options.get("headers", {}),
            tls=options.get("tls"),
            transport=options.get("transport"),
        )
        self._producers = PerRuntime(lambda: Producers(connection))
        self._keys = Keys(connection)
        self._reported_losses: dict[str, int] = {}
        """By subscription, how many lost events its webhooks have reported."""

    def stream(
        self, name: str, *, content_type: str | None = None, by_alias: bool | None = None
    ) -> AsyncStream[Any]:
        """Returns a stream, such as `shop/orders`, without a request. It doesn't have to exist.

        Args:
            content_type: The type with which to create it, by default JSON. A token that can't
                read also needs it to append to other streams.
            by_alias: Passed to Pydantic's `model_dump()`. By default, a field keeps its name unless
                `model_validate()` only accepts its alias.
        """
        return AsyncStream(self._connection, self._producers, name, content_type, by_alias)

    def bucket(self, name: str) -> AsyncBucket:
        """Returns a bucket without a request. It doesn't have to exist."""
        return AsyncBucket(self._connection, self.stream, name)

    def subscription(self, name: str) -> AsyncSubscription:
        """Returns a subscription without a request. It doesn't have to exist."""
        return AsyncSubscription(self._connection, self._resolve, name)

    async def webhook(
        self,
        body: bytes,
        headers: Headers,
        *,
        subscription: Accepted,
        bucket: str | None = None,
    ) -> AsyncWake:
        """Verifies the signature of a webhook, and returns its events.

        Args:
            subscription: The name of the subscription that this worker serves, a list of names, or
                a function that returns whether it accepts a name. The server signs the webhooks of
                all subscriptions, and anyone who may create one can point it at your URL.
            bucket: The bucket of that subscription, if it was created below `/{bucket}/__ds/`.

        Raises:
            InvalidSignatureError: This server didn't sign the request, or it is too old.
            UrsulaError: `wrong_subscription` if the webhook belongs to another subscription.
        """
        accepts = acceptor_of(subscription)
        await self._keys.verify(body, headers)
        losses = self._reported_losses
        return AsyncWake(self._connection, self._resolve, body, losses, bucket, accepts)

    async def aclose(self) -> None:
        """Closes all connections."""
        await self._connection.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def _resolve(self, stream: Named | str) -> AsyncStream[Any]:
        """A name is that of a stream on this server, but a stream object keeps its own client."""
        if isinstance(stream, str):
            return self.stream(stream)
        inner = stream._inner if isinstance(stream, Wrapper) else stream
        if isinstance(inner, AsyncStream):
            return inner
        by_alias = getattr(stream, "by_alias", None)
        return self.stream(stream.name, content_type=stream.content_type, by_alias=by_alias)
