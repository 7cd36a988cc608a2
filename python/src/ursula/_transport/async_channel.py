"""One connection on asyncio."""

import ipaddress
from contextlib import suppress
from typing import Any

import anyio
import httpcore
import httpx

from .._http import OnData, Request, Response
from .._offload import in_thread
from .convert import NOT_SENT, Arriving, async_exchange, core_request
from .endpoints import KEEP_ALIVE, Endpoints
from .proxies import add_brackets, proxy_for


class AsyncChannel:
    def __init__(self, endpoints: Endpoints, node: str) -> None:
        url = self._url = httpx.URL(node)
        proxy = self._proxy = proxy_for(url)
        self._pool = httpcore.AsyncConnectionPool(
            ssl_context=endpoints.tls_for(url),
            proxy=httpcore.Proxy(str(proxy.url), auth=proxy.raw_auth) if proxy else None,
            keepalive_expiry=KEEP_ALIVE,
            network_backend=_Backend(endpoints),
        )

    async def send(self, request: Request, on_data: OnData | None = None) -> Response:
        sent = core_request(request)
        if self._proxy:
            sent.extensions["trace"] = self._trace
        with async_exchange():
            head = await self._pool.handle_async_request(sent)
            response = Arriving(request, head, on_data)
            async for part in head.aiter_stream():
                response.add(part)
            await head.aclose()
            return response.finish()

    async def close(self) -> None:
        await self._pool.aclose()

    async def _trace(self, event: str, details: dict[str, Any]) -> None:
        add_brackets(self._url, event, details)


class _Backend(httpcore.AnyIOBackend):
    """Looks up host names itself, because asyncio would wait for the default executor."""

    def __init__(self, endpoints: Endpoints) -> None:
        self._endpoints = endpoints

    async def connect_tcp(
        self, host: str, port: int, timeout: float | None = None, *_: Any, **__: Any
    ) -> httpcore.AsyncNetworkStream:
        addresses = await self._look_up(host, port, timeout)
        while True:
            share, address = timeout and timeout / len(addresses), addresses.pop(0)
            try:
                stream = await super().connect_tcp(address, port, share)
            except NOT_SENT:
                if not addresses:
                    raise
            else:
                self._endpoints.working[host] = address
                return stream

    async def _look_up(self, host: str, port: int, timeout: float | None) -> list[str]:
        with suppress(ValueError):
            return [str(ipaddress.ip_address(host))]
        with anyio.move_on_after(timeout):
            return await in_thread(lambda: self._endpoints.look_up(host, port))
        raise httpcore.ConnectTimeout(f"the DNS lookup of {host} has timed out")
