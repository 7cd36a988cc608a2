"""Sends requests through an httpx transport of the program."""

import asyncio
from collections.abc import Coroutine
from contextlib import aclosing, closing
from typing import Any

import httpx

from .._http import OnData, Request, Response
from .._tasks import PerRuntime, new_future, resolve, runtime
from .._threads import start_thread
from .convert import Arriving, async_exchange, blocking_exchange, from_any_thread


class AsyncCustom:
    def __init__(self, transport: httpx.AsyncBaseTransport) -> None:
        self._transport = transport

    async def send(self, request: Request, on_data: OnData | None = None) -> Response:
        with async_exchange():
            head = await self._transport.handle_async_request(_httpx_request(request))
            async with aclosing(head):
                response = Arriving(request, head, on_data)
                async for part in (
                    head.aiter_bytes() if head.is_stream_consumed else head.aiter_raw()
                ):
                    response.add(part)
            return response.finish()

    async def close(self) -> None:
        await self._transport.aclose()


class BlockingCustom:
    def __init__(self, transport: httpx.BaseTransport) -> None:
        self._transport = transport

    async def send(self, request: Request, on_data: OnData | None = None) -> Response:
        return await blocking_exchange(self._exchange, request, on_data, is_signal_safe=False)

    async def close(self) -> None:
        self._transport.close()

    def _exchange(self, request: Request, on_data: OnData | None) -> Response:
        with closing(self._transport.handle_request(_httpx_request(request))) as head:
            response = Arriving(request, head, on_data)
            for part in head.iter_bytes() if head.is_stream_consumed else head.iter_raw():
                response.add(part)
        return response.finish()


def _start_loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    start_thread("ursula async transport", loop.run_forever)
    return loop


class LoopThread:
    """An async transport of a blocking client, which is the only case that needs an event loop."""

    _loops = PerRuntime(_start_loop)

    def __init__(self, inner: AsyncCustom) -> None:
        self._inner = inner

    async def send(self, request: Request, on_data: OnData | None = None) -> Response:
        return await self._run(self._inner.send(request, from_any_thread(on_data)))

    async def close(self) -> None:
        await self._run(self._inner.close())

    async def _run[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        post, ended = runtime().call_soon_threadsafe, new_future()
        outcome = asyncio.run_coroutine_threadsafe(coroutine, self._loops.get())
        outcome.add_done_callback(lambda _: post(resolve, ended, None))
        try:
            await ended
        finally:
            outcome.cancel()
        return outcome.result()


def _httpx_request(request: Request) -> httpx.Request:
    return httpx.Request(
        request.method,
        request.url,
        headers=request.headers,
        content=request.body,
        extensions={"timeout": request.timeouts},
    )
