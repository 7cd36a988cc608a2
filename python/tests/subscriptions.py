"""Sets up subscriptions, and waits for their workers."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import httpx
from network import eventually

from ursula import AsyncSubscription, AsyncUrsula


async def subscribe(
    ursula: AsyncUrsula, bucket: str, jobs: dict[str, list[Any]], **settings: Any
) -> AsyncSubscription:
    subscription = ursula.subscription(bucket)
    await subscription.create(pattern=f"{bucket}/in/*", wake_stream=f"{bucket}/wakes", **settings)
    for name, messages in jobs.items():
        await ursula.stream(f"{bucket}/in/{name}").create()
        await ursula.stream(f"{bucket}/in/{name}").extend(messages)
    return subscription


def publish_at_once(url: str, bucket: str, name: str, position: int, state: object) -> None:
    """Publishes a snapshot of jobs as a copy does, which doesn't wait for subscriptions."""
    headers = {"stream-copy-start": str(position), "stream-copy-base": "snapshot"}
    httpx.put(f"{url}/{bucket}/in%2F{name}/copy", headers=headers, json=state).raise_for_status()


async def finished(subscription: AsyncSubscription) -> None:
    async def is_idle() -> bool:
        info = await subscription.info()
        return info is not None and not info.waiting and not info.running

    await eventually(is_idle)


@asynccontextmanager
async def webhook_receiver() -> AsyncIterator[tuple[str, asyncio.Queue[Any]]]:
    """Yields a URL, and the body and headers of each request to it."""
    requests: asyncio.Queue[tuple[bytes, dict[str, str]]] = asyncio.Queue()

    async def receive(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        lines = (await reader.readuntil(b"\r\n\r\n")).decode().strip().splitlines()[1:]
        headers = {name.title(): value for name, value in (line.split(": ") for line in lines)}
        body = await reader.readexactly(int(headers["Content-Length"]))
        writer.write(b"HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n")
        writer.close()
        requests.put_nowait((body, headers))

    async with await asyncio.start_server(receive, "127.0.0.1", 0) as server:
        hook = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/"
        yield hook, requests
