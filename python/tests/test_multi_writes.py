"""The writes of many streams share requests. The contract has the faults."""

import asyncio
import contextvars
import json
from collections.abc import AsyncIterator
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
from network import Forward, Proxy, content

from ursula import AsyncUrsula

pytestmark = pytest.mark.anyio


async def test_many_answers_share_requests(url: str, bucket: str) -> None:
    async with AsyncUrsula(url, transport=(proxy := Proxy())) as ursula:
        streams = [ursula.stream(f"{bucket}/ü {n}") for n in range(50)]
        await ursula.bucket(bucket).create()
        await asyncio.gather(*(stream.create() for stream in streams))
        await asyncio.gather(*(stream.extend([stream.name, 1]) for stream in streams))
        await asyncio.gather(*(stream.close() for stream in streams))
        assert len(proxy.requests) < len(streams)
        for stream in streams:
            assert await content(stream) == [stream.name, 1]


async def test_a_slow_item_delays_no_other(url: str, bucket: str) -> None:
    release = asyncio.Event()

    async def hold_last(request: httpx.Request, forward: Forward) -> httpx.Response:
        response = await forward(request)

        async def parts() -> AsyncIterator[bytes]:
            yield response.content[:-5]
            await release.wait()
            yield response.content[-5:]

        return httpx.Response(response.status_code, headers=response.headers, content=parts())

    async with AsyncUrsula(url, transport=Proxy(hold_last)) as ursula, asyncio.timeout(30):
        first, last = asyncio.as_completed([ursula.stream(f"{bucket}/{n}").create() for n in "ab"])
        assert await first
        release.set()
        assert await last


async def test_items_outlive_a_cancelled_multi_write(url: str, bucket: str) -> None:
    """A host that shuts down cancels all tasks, also those that haven't started."""
    cancelled: list[bool] = []

    def start(loop: asyncio.AbstractEventLoop, coroutine: Any, **options: Any) -> asyncio.Task[Any]:
        task = asyncio.Task(coroutine, loop=loop, **options)
        if coroutine.__qualname__ == "SendQueue._send" and not cancelled:
            cancelled.append(task.cancel())
        return task

    asyncio.get_running_loop().set_task_factory(start)
    async with AsyncUrsula(url) as ursula, asyncio.timeout(30):
        assert all(await asyncio.gather(*(ursula.stream(f"{bucket}/{n}").create() for n in "ab")))
    assert cancelled


@pytest.mark.parametrize("source", ["token", "transport"])
async def test_items_keep_their_own_tokens(guarded_url: str, bucket: str, source: str) -> None:
    user = contextvars.ContextVar[str]("user")

    async def authorize(request: httpx.Request, forward: Forward) -> httpx.Response:
        request.headers["authorization"] = f"Bearer {user.get()}"
        return await forward(request)

    options: dict[str, Any] = {source: user.get if source == "token" else Proxy(authorize)}
    # The stranger's token looks like an expired one of the owner, so its writes are retried.
    async with AsyncUrsula(guarded_url, retry_for=timedelta(seconds=1), **options) as ursula:

        async def create(n: int, token: str) -> bool:
            user.set(token)
            return await ursula.stream(f"{bucket}/{n}").create()

        calls = map(create, range(6), ["owner", "stranger", "appender"] * 2, strict=True)
        results = await asyncio.gather(*calls, return_exceptions=True)
        assert [getattr(result, "status", 201) for result in results] == [201, 401, 403] * 2


@pytest.mark.parametrize(("gap", "skips"), [(0, True), (0.0019, True), (0.003, False)])
async def test_a_loop_that_awaits_each_append_skips_the_timer(
    url: str, bucket: str, monkeypatch: pytest.MonkeyPatch, gap: float, skips: bool
) -> None:
    now = 0.0
    monkeypatch.setattr("ursula._producer.time", SimpleNamespace(monotonic=lambda: now))
    monkeypatch.setattr("ursula._collector.INTERVAL", 3_600)
    started, release = asyncio.Event(), asyncio.Event()

    async def hold(request: httpx.Request, forward: Forward) -> httpx.Response:
        if request.method == "POST" and request.url.path.endswith("/loop"):
            started.set()
            await release.wait()
        return await forward(request)

    async with AsyncUrsula(url, transport=Proxy(hold)) as ursula, asyncio.timeout(30):
        loop, other, *rest = (ursula.stream(f"{bucket}/{n}") for n in ("loop", "other", 1, 2))
        await asyncio.gather(*(stream.create() for stream in (loop, other, *rest)))
        first = asyncio.ensure_future(loop.append({"n": 1}))
        await started.wait()
        # This append finds a request in flight, so it waits for the timer, which never fires.
        waiting = asyncio.ensure_future(other.append({"n": 1}))
        await asyncio.sleep(0.05)
        release.set()
        await first
        now += gap
        both = {waiting, asyncio.ensure_future(loop.append({"n": 2}))}
        done, pending = await asyncio.wait(both, timeout=None if skips else 0.2)
        assert len(done) == (2 if skips else 0)
        for append in pending:
            append.cancel()
        await asyncio.wait(both)
        assert await content(other) == ([{"n": 1}] if skips else [])


async def test_refused_items_share_the_backoff_that_they_add_to_retry_after(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    pauses: list[float] = []

    async def sleep(seconds: float) -> None:
        pauses.append(seconds)

    def respond(request: httpx.Request) -> httpx.Response:
        assert request.url.path == "/__ursula/writes"
        error = json.dumps({"error": {"code": "overloaded", "message": "busy"}})
        refusal = {"status": 503, "headers": {"retry-after": "1"}, "body": error}
        result = {"status": 201, "headers": {"stream-next-offset": "0"}} if pauses else refusal
        count = len(json.loads(request.content.partition(b"\n")[0]))
        lines = "".join(json.dumps({"item": item, **result}) + "\n" for item in range(count))
        return httpx.Response(200, headers={"content-type": "application/x-ndjson"}, text=lines)

    monkeypatch.setattr("ursula._connection.sleep", sleep)
    async with AsyncUrsula("http://127.0.0.1", transport=httpx.MockTransport(respond)) as ursula:
        await asyncio.gather(*(ursula.stream(f"demo/{n}").create() for n in range(20)))
    assert (len(pauses), len(set(pauses))) == (20, 1)
    assert 1 < pauses[0] <= 1.2
