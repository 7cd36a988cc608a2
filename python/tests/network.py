"""Proxies between a client and its server, and ways to wait."""

import asyncio
import inspect
import random
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

import httpx

from ursula import AsyncStream

type Forward = Callable[[httpx.Request], Awaitable[httpx.Response]]
type Behavior = Callable[[httpx.Request, Forward], Awaitable[httpx.Response]]


async def _pass_on(request: httpx.Request, forward: Forward) -> httpx.Response:
    return await forward(request)


class Proxy(httpx.AsyncBaseTransport):
    def __init__(self, behavior: Behavior = _pass_on) -> None:
        self.behavior = behavior
        self.requests: list[httpx.Request] = []
        self._inner = httpx.AsyncHTTPTransport(verify=False)

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        self.requests.append(request)
        return await self.behavior(request, self.forward)

    async def forward(self, request: httpx.Request) -> httpx.Response:
        response = await self._inner.handle_async_request(request)
        await response.aread()
        return response

    async def aclose(self) -> None:
        await self._inner.aclose()

    def count(self, method: str) -> int:
        return sum(request.method == method for request in self.requests)


def unreliable(rate: float) -> Proxy:
    """Loses requests and responses, sends requests twice, and delivers lost appends late."""
    late: list[httpx.Request] = []

    async def behave(request: httpx.Request, forward: Forward) -> httpx.Response:
        if late and random.random() < 0.3:
            await forward(late.pop(0))
        fault = random.choice(["request", "response", "twice", "gateway"])
        if random.random() > rate:
            return await forward(request)
        if fault == "request":
            if request.method == "POST" and "/__ds/" not in request.url.path:
                late.append(request)
            raise httpx.WriteError("lost request")
        await forward(request)
        if fault == "response":
            raise httpx.ReadError("lost response")
        return await forward(request) if fault == "twice" else httpx.Response(502, text="gateway")

    return Proxy(behave)


async def eventually(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(60):
        while not (await found if inspect.isawaitable(found := condition()) else found):  # noqa: ASYNC110
            await asyncio.sleep(0.02)


async def content(stream: AsyncStream[Any]) -> list[Any]:
    return [message async for message in stream.read(live=False)]


@asynccontextmanager
async def background(work: Awaitable[object]) -> AsyncIterator[asyncio.Future[object]]:
    """Cancels the work at the end of the block, and raises its error if it had one."""
    task = asyncio.ensure_future(work)
    try:
        async with asyncio.timeout(60):
            yield task
    finally:
        task.cancel()
        await asyncio.wait([task])
        if not task.cancelled():
            task.result()
