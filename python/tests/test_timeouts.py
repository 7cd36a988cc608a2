"""A reader waits with a timeout, and goes on."""

import asyncio
import select
import socket
import time
from contextlib import suppress
from datetime import timedelta
from typing import Any

import httpx
import pytest
from network import Forward, Proxy, eventually

from ursula import AsyncUrsula, UnreachableError, Ursula

pytestmark = pytest.mark.anyio
SHORT = timedelta(seconds=0.02)


def test_timeouts_lose_nothing_and_share_one_request(url: str, bucket: str) -> None:
    with Ursula(url, transport=(proxy := Proxy())) as client:
        stream = client.stream(f"{bucket}/a")
        stream.create()
        reader, seen = stream.read(timeout=SHORT), []
        for _ in range(10):
            with pytest.raises(TimeoutError):
                next(reader)
        assert proxy.count("GET") <= 2
        stream.extend([1, 2])
        stream.close()
        for _ in range(1000):
            with suppress(TimeoutError):
                seen.append(next(reader, "end"))
        assert seen[:3] == [1, 2, "end"]


@pytest.mark.parametrize("timeout", [SHORT, None])
async def test_short_waits_get_a_slow_response(
    url: str, bucket: str, timeout: timedelta | None
) -> None:
    async def slow(request: httpx.Request, forward: Forward) -> httpx.Response:
        await asyncio.sleep(0.2)
        return await forward(request)

    async with AsyncUrsula(url, transport=Proxy(slow)) as client:
        stream = client.stream(f"{bucket}/a")
        await stream.create()
        await stream.append("tea")
        reader = stream.read(timeout=timeout)

        async def has_message() -> bool:
            with suppress(TimeoutError):
                return bool(await asyncio.wait_for(anext(reader), None if timeout else 0.02))
            return False

        await eventually(has_message)


def test_short_waits_do_not_hide_an_outage() -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        client = Ursula(f"http://127.0.0.1:{unused.getsockname()[1]}", retry_for=20 * SHORT)
        reader = client.stream("a").read(timeout=SHORT)

        def relay() -> None:
            for _ in range(1000):
                with suppress(TimeoutError):
                    next(reader)

        with pytest.raises(UnreachableError):
            relay()


def test_an_abandoned_reader_closes_its_connection() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        readers = [Ursula(url).stream("a").read(timeout=SHORT)]

        def has_input(end: socket.socket) -> bool:
            with pytest.raises(TimeoutError):
                next(readers[0])
            return bool(select.select([end], [], [], 0)[0])

        # On a busy machine, connecting and sending can take several waits.
        assert any(has_input(silent) for _ in range(1000))
        with silent.accept()[0] as connection, connection.makefile("rb") as request:
            assert any(has_input(connection) for _ in range(1000))
            readers.clear()
            assert b"user-agent: ursula-python/" in request.read()
        # After a timeout of the socket, it would connect again at once.
        silent.settimeout(0.5)
        with pytest.raises(TimeoutError):
            silent.accept()


async def test_closing_the_client_leaves_no_task(url: str, bucket: str) -> None:
    before = asyncio.all_tasks()
    async with AsyncUrsula(url) as client:
        await client.stream(f"{bucket}/a").create()
        with pytest.raises(TimeoutError):
            await anext(client.stream(f"{bucket}/a").read(timeout=SHORT))
    assert asyncio.all_tasks() <= before


def test_a_reader_that_pauses_between_waits_fails_over(
    url: str, plain: Ursula, bucket: str
) -> None:
    plain.stream(f"{bucket}/a").create()
    plain.stream(f"{bucket}/a").append("tea")
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        Ursula([f"http://127.0.0.1:{silent.getsockname()[1]}", url]) as client,
    ):
        reader = client.stream(f"{bucket}/a").read(timeout=SHORT)
        for _ in range(20):
            with suppress(TimeoutError):
                assert next(reader) == "tea"
                return
            time.sleep(1.2)
    pytest.fail("the reader has stayed with the silent node")


async def test_closing_a_reader_ends_its_wait(url: str, bucket: str) -> None:
    async with AsyncUrsula(url) as client:
        await (stream := client.stream(f"{bucket}/a")).create()
        await stream.append("first")
        reader: Any = stream.read()
        assert await anext(reader) == "first"
        waiting = asyncio.ensure_future(anext(reader, "end"))
        await asyncio.sleep(0)
        await reader.aclose()
        await stream.append("late")
        assert await waiting == "end"
