"""Sends requests, and repeats them on other nodes after failures."""

import asyncio
import itertools
import math
import random
import re
import ssl
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from contextvars import ContextVar
from email.utils import parsedate_to_datetime
from typing import Any, TypeAlias
from urllib.parse import urlencode, urlsplit

import httpx

from ._errors import CLASSES, UnreachableError, UrsulaError, altered, malformed
from ._pool import Pool
from ._tasks import PerLoop
from ._token import AsyncToken, TokenCalls

Fields: TypeAlias = Mapping[str, str | int | None]
"""Headers or parameters. Those that are None are left out."""

# All times are in seconds.
PAUSE = 0.1
PAUSE_MAX = 5.0
RETRY_AFTER_MAX = 60.0
SILENCE = 3.0
"""After this time without a byte, the node or the connection may be dead. Doubles each time."""
SILENCE_MAX = 24.0
BYTES_PER_SECOND_MIN = 50_000

READS = ("GET", "HEAD")
HAS_OFFSET = re.compile(r"^/v1/(stream/(?!__ds/)|append-batch/)")
"""Paths whose responses to reads and appends always say where the stream ends."""
CODES_OF_HEAD = {
    401: "unauthorized",
    403: "forbidden",
    404: "stream_not_found",
    410: "stream_gone",
    412: "incarnation_mismatch",
}
"""A response to HEAD has no body with a code."""

in_worker: ContextVar[bool] = ContextVar("ursula_in_worker", default=False)
"""Whether requests are those of a connected worker, for which a missing token is an outage."""


class Connection:
    """The nodes of a server. Uses one of them until it fails."""

    def __init__(
        self,
        urls: str | Sequence[str],
        *,
        token: AsyncToken | None,
        retry_for: float,
        headers: Mapping[str, str],
        tls: ssl.SSLContext | None,
        transport: httpx.AsyncBaseTransport | None,
    ) -> None:
        self._urls = [_base_url(url) for url in ([urls] if isinstance(urls, str) else urls)]
        if not self._urls:
            raise ValueError("a client needs the URL of a server")
        self.token = token
        self._retry_for = retry_for
        self._headers = {"accept-encoding": "gzip"} | {k.lower(): v for k, v in headers.items()}
        context = tls or httpx.create_ssl_context()
        self._transports = PerLoop(lambda: transport or Pool(context))
        self._current = 0
        self._has_responded = False
        self._is_closed = False

    async def close(self) -> None:
        self._is_closed = True
        await self._transports.get().aclose()

    async def send(
        self,
        method: str,
        path: str,
        *,
        query: Fields | None = None,
        headers: Fields | None = None,
        body: bytes | None = None,
        wait: float = 0,
        silence: float = SILENCE,
        retry_for: float | None = None,
        on_wait: Callable[[UrsulaError], Awaitable[None]] | None = None,
    ) -> httpx.Response:
        """Sends a request until there is a definite response, so repeating it must do no harm.

        Args:
            wait: How long the server may wait for new messages.
            retry_for: Infinity also outlasts a token function that fails or has an expired token.
            on_wait: Called with the reason before each pause.
        """
        awaits_token = callable(self.token) and (retry_for == math.inf or in_worker.get())
        tokens = TokenCalls(self.token or "")
        deadline = time.monotonic() + (self._retry_for if retry_for is None else retry_for)
        fields = {name: value for name, value in (query or {}).items() if value is not None}
        upload = len(body or b"") / BYTES_PER_SECOND_MIN
        maybe_applied = False
        for count in itertools.count(1):
            if self._is_closed:
                raise RuntimeError("the client is closed")
            # After a failure, an immediate response shows that the connection works again.
            poll = wait if count == 1 else 0
            if wait:
                fields["timeout_ms"] = int(poll * 1000)
            node = self._current
            limit = httpx.Timeout(silence + upload + poll, connect=min(silence, 2 * SILENCE))
            request = httpx.Request(
                method,
                self._urls[node] + path + (f"?{urlencode(fields)}" if fields else ""),
                headers=self._headers_for(method, fields, headers or {}),
                content=body,
                extensions={"timeout": limit.as_dict()},
            )
            pause = random.random() * min(PAUSE * 2 ** min(count, 10), PAUSE_MAX)
            needs_token = bool(self.token) and "authorization" not in request.headers
            is_sent = False
            try:
                if needs_token:
                    token = _checked("the token", (await tokens.get(silence)).strip())
                    request.headers["authorization"] = f"Bearer {token}"
                is_sent = True
                response = await self._exchange(request)
            except Exception as cause:
                # The function for the token can need the network, too.
                is_of_network = isinstance(cause, httpx.RequestError | OSError)
                # The function's own error couldn't say that a write may have been applied.
                if not is_of_network and (is_sent or not (awaits_token or maybe_applied)):
                    raise
                error = _unreachable(request, cause, is_sent)
                if is_sent and isinstance(cause, httpx.TimeoutException):
                    silence, pause = min(2 * silence, SILENCE_MAX), 0
            else:
                if _is_from_server(response, method, path):
                    self._has_responded = True
                    return response
                error = _refusal(request, response)
                # The login page of a network goes away again, but a wrong address doesn't.
                is_login_page = self._has_responded and error.status < 400
                is_expired = error.status == 401 and needs_token and awaits_token
                error._is_outage = is_login_page or is_expired
                pause = max(pause, _retry_after(response))
            maybe_applied = error.maybe_applied = maybe_applied or error.maybe_applied
            if not error.is_transient:
                raise error
            # Another request may have changed the node meanwhile.
            if self._current == node:
                self._current = (node + 1) % len(self._urls)
            if count < len(self._urls) and error.status != 429:
                continue
            if time.monotonic() + pause > deadline:
                raise error
            if on_wait:
                await on_wait(error)
            await asyncio.sleep(pause)
        raise AssertionError

    async def _exchange(self, request: httpx.Request) -> httpx.Response:
        task = asyncio.current_task()
        assert task
        cancellations = task.cancelling()
        try:
            response = await self._transports.get().handle_async_request(request)
            response.request = request
            await response.aread()
            return response
        finally:
            # httpx can swallow a cancellation that comes together with one of its own.
            if task.cancelling() > cancellations:
                raise asyncio.CancelledError

    def _headers_for(self, method: str, query: Fields, own: Fields) -> dict[str, str]:
        headers = self._headers | {k: str(v) for k, v in own.items() if v is not None}
        # Without the incarnation in the URL, a cache can have the data of an earlier stream.
        if method in READS and "incarnation" not in query:
            headers["cache-control"] = "no-cache"
        return {name: _checked(name, value) for name, value in headers.items()}


def json_of(response: httpx.Response, *required: str) -> Any:
    """Returns the JSON object in a response, which has to have these fields."""
    with suppress(ValueError):
        found = response.json()
        if isinstance(found, dict) and all(name in found for name in required):
            return found
    raise malformed(maybe_applied=response.request.method not in READS)


def offset_of(response: httpx.Response) -> str:
    """Returns the end of the stream, or of the messages in the response."""
    offset: str = response.headers.get("stream-next-offset", "")
    if not offset.isdecimal():
        raise altered("Stream-Next-Offset", maybe_applied=response.request.method not in READS)
    return offset


def _checked(name: str, value: str) -> str:
    """httpx would fail as if there was no server, and show the value, which can be a secret."""
    if not (value.isascii() and value.isprintable()) or value != value.strip():
        raise ValueError(f"{name} must be printable ASCII, without spaces around it")
    return value


def _base_url(url: str) -> str:
    # Messages don't repeat the address, which may contain secrets.
    parts = urlsplit(url)
    if parts.scheme not in ("http", "https") or not parts.hostname or parts.port == 0:
        raise ValueError("the URL of a server begins with http:// or https://, and a host")
    if parts.username or parts.query or parts.fragment:
        raise ValueError("the URL of a server has no user or query: use the argument token")
    # The examples for curl have URLs with this path.
    path = parts.path.rstrip("/").removesuffix("/v1/stream")
    if "/v1/stream/" in path:
        raise ValueError(f"{path} is a stream: pass the URL of its server")
    return f"{parts.scheme}://{parts.netloc}{path}"


def _is_from_server(response: httpx.Response, method: str, path: str) -> bool:
    """Whether this is a success, and not the page of a proxy or of a network."""
    if not response.is_success:
        return False
    if response.headers.get("stream-next-offset", "").isdecimal():
        return True
    if "html" in response.headers.get("content-type", ""):
        return False
    if HAS_OFFSET.match(path) and method not in ("DELETE", "PATCH"):
        raise altered("Stream-Next-Offset", maybe_applied=method not in READS)
    return True


def _unreachable(request: httpx.Request, cause: Exception, is_sent: bool) -> UrsulaError:
    has_arrived = is_sent and not isinstance(cause, httpx.ConnectError | httpx.ConnectTimeout)
    what = f"{request.method} {request.url}" if is_sent else "the function for the token"
    error = UnreachableError(
        "unreachable",
        f"{what}: {str(cause) or type(cause).__name__}",
        maybe_applied=has_arrived and request.method not in READS,
    )
    error.__cause__ = cause
    return error


def _refusal(request: httpx.Request, response: httpx.Response) -> UrsulaError:
    status = response.status_code
    try:
        found = response.json()["error"]
        code, message = str(found["code"]), str(found["message"])
        # The server refuses with 503 and 507. A gateway can use the same JSON for its own errors.
        is_unknown = code == "outcome_unknown" or (status >= 500 and status not in (503, 507))
    except (ValueError, LookupError, TypeError):
        code = (request.method == "HEAD" and CODES_OF_HEAD.get(status)) or "unexpected_response"
        message = f"{request.method} {request.url}: status {status}"
        # A proxy may have replaced the response of the server with a page of its own.
        is_unknown = status >= 500 or response.is_success
    return CLASSES.get(code, UrsulaError)(
        code,
        message,
        status=status,
        maybe_applied=is_unknown and request.method not in READS,
        offset=response.headers.get("stream-next-offset"),
        incarnation=response.headers.get("stream-incarnation"),
    )


def _retry_after(response: httpx.Response) -> float:
    value = response.headers.get("retry-after", "")
    with suppress(ValueError):
        return min(int(value), RETRY_AFTER_MAX)
    with suppress(ValueError):
        return min(parsedate_to_datetime(value).timestamp() - time.time(), RETRY_AFTER_MAX)
    return 0
