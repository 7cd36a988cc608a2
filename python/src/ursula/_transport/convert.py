"""Converts requests, responses and errors to and from those of httpcore and httpx."""

import asyncio
import gzip
import inspect
import traceback
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from urllib.parse import urlsplit

import h11
import httpcore
import httpx

from .._http import NetworkError, OnData, Request, Response
from .._offload import blocking_io, in_thread
from .._tasks import runtime

NOT_SENT = (
    httpcore.ConnectError,
    httpcore.ConnectTimeout,
    httpcore.ProxyError,
    httpx.ConnectError,
    httpx.ConnectTimeout,
    httpx.ProxyError,
)
TIMEOUTS = (httpcore.TimeoutException, httpx.TimeoutException, TimeoutError)
FAILURES = (
    h11.ProtocolError,
    httpcore.NetworkError,
    httpcore.ProtocolError,
    httpcore.ProxyError,
    httpcore.TimeoutException,
    httpx.RequestError,
    OSError,
)

# httpx would stop after the first member of a gzip body, accept a truncated one, and need another
# package for zstd.
DECODERS: dict[str, tuple[Callable[[bytes], bytes], tuple[type[Exception], ...]]] = {
    "gzip": (gzip.decompress, (EOFError, gzip.BadGzipFile, zlib.error))
}
"""The function for each content encoding, and its errors. The preferred encoding is first."""
# Python can be built without zstd.
with suppress(ImportError):
    from compression import zstd

    DECODERS = {"zstd": (zstd.decompress, (zstd.ZstdError,)), **DECODERS}
ACCEPT_ENCODING = ", ".join(DECODERS)


def core_request(request: Request) -> httpcore.Request:
    headers = {"host": urlsplit(request.node).netloc, **request.headers}
    if request.method in ("POST", "PUT", "PATCH"):
        headers["content-length"] = str(len(request.body or b""))
    return httpcore.Request(
        request.method,
        request.url,
        headers=list(headers.items()),
        content=request.body,
        extensions={"timeout": request.timeouts},
    )


class Arriving:
    """A response whose body is still being read."""

    def __init__(
        self, request: Request, head: httpcore.Response | httpx.Response, on_data: OnData | None
    ) -> None:
        # A transport of the program may have read and decoded the body already.
        is_raw = isinstance(head, httpcore.Response) or not head.is_stream_consumed
        status = head.status if isinstance(head, httpcore.Response) else head.status_code
        self._response = Response(status, dict(httpx.Headers(head.headers).items()))
        self._encoding = is_raw and self._response.headers.get("content-encoding")
        self._on_data = on_data
        self._parts: list[bytes] = []
        request.received = self._so_far

    def add(self, part: bytes) -> None:
        self._parts.append(part)
        if self._on_data and not self._encoding:
            self._on_data(self._response, part)

    def finish(self) -> Response:
        content = b"".join(self._parts)
        # The response to a HEAD can name an encoding, but has no body.
        if self._encoding and content:
            content = _decode(self._encoding, content)
            if self._on_data:
                self._on_data(self._response, content)
        self._response.content = content
        self._parts.clear()
        return self._response

    def _so_far(self) -> Response:
        content = b"".join(self._parts)
        if self._encoding:
            content = _decode_start(self._encoding, content)
        return Response(self._response.status_code, self._response.headers, content)


def _decode_start(encoding: str, content: bytes) -> bytes:
    """Decodes as much of a cut body as possible. The server sends snapshots only as gzip."""
    if encoding.lower() == "gzip":
        with suppress(zlib.error):
            return zlib.decompressobj(16 + zlib.MAX_WBITS).decompress(content)
    return b""


def _decode(encoding: str, content: bytes) -> bytes:
    if encoding.lower() not in DECODERS:
        return httpx.Response(200, headers={"content-encoding": encoding}, content=content).content
    decompress, errors = DECODERS[encoding.lower()]
    try:
        return decompress(content)
    except errors as cause:
        raise httpx.DecodingError(str(cause)) from cause


@contextmanager
def async_exchange() -> Iterator[None]:
    """Surrounds the I/O of a request on asyncio."""
    task = asyncio.current_task()
    assert task
    cancellations = task.cancelling()
    try:
        yield
    except FAILURES as cause:
        raise _network_error(cause) from cause
    finally:
        # anyio can swallow a cancellation that comes together with one of its own.
        if task.cancelling() > cancellations:
            raise asyncio.CancelledError


async def blocking_exchange(
    exchange: Callable[[Request, OnData | None], Response],
    request: Request,
    on_data: OnData | None,
    *,
    is_signal_safe: bool,
) -> Response:
    """Runs the I/O of a request on blocking sockets, in the caller's thread if that is safe."""
    forward = from_any_thread(on_data)

    def run() -> Response | Exception:
        try:
            return exchange(request, forward)
        except FAILURES as cause:
            if interruption := raised_by_signal(cause):
                raise interruption from None
            return cause

    outcome = await (blocking_io if is_signal_safe else in_thread)(run, is_long=request.wait > 0)
    if isinstance(outcome, Exception):
        raise _network_error(outcome) from outcome
    return outcome


def from_any_thread(on_data: OnData | None) -> OnData | None:
    if on_data is None:
        return None
    post = runtime().call_soon_threadsafe
    return lambda response, part: post(on_data, response, part)


def _network_error(cause: Exception) -> NetworkError:
    return NetworkError(
        str(cause) or type(cause).__name__,
        was_sent=not isinstance(cause, NOT_SENT),
        is_timeout=isinstance(cause, TIMEOUTS),
    )


def raised_by_signal(error: Exception) -> Exception | None:
    """Finds the `TimeoutError` of a program's alarm, which looks like that of a socket."""
    original = next((one for one in error.args if isinstance(one, Exception)), error)
    for frame, _ in traceback.walk_tb(original.__traceback__):
        # A signal handler is recognized by its argument: the frame that it has interrupted.
        names, rest, _keywords, values = inspect.getargvalues(frame)
        arguments = [*map(values.get, names), *values.get(rest or "", ())]
        if any(map(inspect.isframe, arguments)):
            return original
    return None
