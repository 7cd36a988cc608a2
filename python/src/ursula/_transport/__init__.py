"""All network I/O: with asyncio, with blocking sockets, or through the program's transport."""

import ssl
from typing import cast

import httpx

from .._http import Transport
from .._scheduler import Scheduler
from .._tasks import PerRuntime, runtime
from .async_channel import AsyncChannel
from .blocking_channel import BlockingChannel
from .custom import AsyncCustom, BlockingCustom, LoopThread
from .endpoints import Endpoints
from .pool import Pool
from .proxies import ProxyTransport, proxy_for

CustomTransport = httpx.AsyncBaseTransport | httpx.BaseTransport


def transports(tls: ssl.SSLContext | None, custom: CustomTransport | None) -> PerRuntime[Transport]:
    """Returns the transport of a client for each runtime."""
    endpoints = Endpoints(tls)

    def create() -> Transport:
        is_blocking = isinstance(runtime(), Scheduler)
        if custom is None:
            channel = _blocking_channel if is_blocking else AsyncChannel
            return Pool(lambda node: channel(endpoints, node))
        if isinstance(custom, httpx.BaseTransport) and not hasattr(custom, "handle_async_request"):
            return BlockingCustom(custom)
        inner = AsyncCustom(cast(httpx.AsyncBaseTransport, custom))
        return LoopThread(inner) if is_blocking else inner

    return PerRuntime(create)


def _blocking_channel(endpoints: Endpoints, node: str) -> Transport:
    url = httpx.URL(node)
    if proxy := proxy_for(url):
        # Without TLS, there is no need to load certificates.
        return BlockingCustom(ProxyTransport(endpoints.tls_for(url) or False, proxy=proxy))
    return BlockingChannel(endpoints, node)
