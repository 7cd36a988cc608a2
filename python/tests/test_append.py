import asyncio
import contextvars
import dataclasses
import os
import pickle
import time
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from typing import Any

import httpx
import pytest
from network import Forward, Proxy, content, eventually

from ursula import (
    AsyncUrsula,
    OffsetMismatchError,
    StreamClosedError,
    StreamNotFoundError,
    StreamReplacedError,
    StreamTruncatedError,
    UrsulaError,
)

pytestmark = pytest.mark.anyio


@dataclasses.dataclass
class Point:
    x: int


async def test_each_value_is_one_message(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a b/ü?%2F#")
    assert await stream.create()
    assert not await stream.create()
    values: list[Any] = [[], [1, 2], None, "", "é😀\n", "\ud83d", 2**70, {"a": [1.5]}]
    offsets = await asyncio.gather(*map(stream.append, values))
    await stream.append(Point(1))
    assert await content(stream) == [*values, {"x": 1}]
    assert (await stream.last(len(values))).offsets == offsets


async def test_a_batch_is_one_conditional_request(url: str, bucket: str) -> None:
    async with AsyncUrsula(url, transport=(proxy := Proxy())) as ursula:
        stream = ursula.stream(f"{bucket}/a")
        await stream.create()
        start = await stream.append("first")
        events: list[object] = [[1, 2], [], "x" * 2_000_000, *range(1000)]
        end = await stream.append_batch(iter(events), if_match=start)
        assert proxy.count("POST") == 2
        with pytest.raises(OffsetMismatchError) as stale:
            await stream.append_batch([1, 2], if_match=start)
        assert (stale.value.offset, stale.value.maybe_applied) == (end, False)
        ends = await asyncio.gather(stream.append_batch([Point(1), 2]), stream.append(3))
        assert await content(stream) == ["first", *events, {"x": 1}, 2, 3]
        assert (await stream.last(1)).start == ends[0]


@pytest.mark.parametrize("method", ["append", "append_batch"])
async def test_a_retried_conditional_append_returns_its_own_end(
    url: str, ursula: AsyncUrsula, bucket: str, method: str
) -> None:
    rival = ursula.stream(f"{bucket}/a")
    await rival.create()
    start = await rival.append("first")

    async def repeat(request: httpx.Request, forward: Forward) -> httpx.Response:
        await forward(request)
        await rival.append("rival")
        return await forward(request)

    async with AsyncUrsula(url, transport=Proxy(repeat)) as client:
        end = await getattr(client.stream(rival.name), method)(["é", 2], if_match=start)
    assert [message async for message in rival.read(start=end, live=False)] == ["rival"]


async def test_a_refused_batch_stores_nothing(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a")
    await stream.create()
    for wrong in ("text", {"a": 1}, [1, b"bytes"], [1, object()], [1, float("nan")], []):
        with pytest.raises((TypeError, ValueError)):
            await stream.append_batch(wrong)
    text = ursula.stream(f"{bucket}/text", content_type="text/plain")
    await text.create()
    with pytest.raises(TypeError, match="only JSON"):
        await text.append_batch(["a", "b"])
    with pytest.raises(UrsulaError, match="content_type_mismatch"):
        await ursula.stream(text.name).append_batch(["a", "b"])
    assert await content(stream) == await content(text) == []


async def test_waiting_appends_share_requests_and_keep_their_order(url: str, bucket: str) -> None:
    async with AsyncUrsula(url, transport=(proxy := Proxy())) as ursula:
        await ursula.stream(f"{bucket}/a", content_type="text/plain").create()
        texts = [f"{n} " for n in range(600)]
        offsets = await asyncio.gather(*(ursula.stream(f"{bucket}/a").append(t) for t in texts))
        page = await ursula.stream(f"{bucket}/a").last(600)
        assert page.messages == [text.encode() for text in texts]
        assert offsets == [*page.offsets[1:], page.offset]
        assert proxy.count("POST") == 2


async def test_a_bad_message_fails_alone(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a", content_type="text/plain")
    await stream.create()
    values = ["a", {"b": 1}, "", b"c", float("nan"), {1}]
    results = await asyncio.gather(*map(stream.append, values), return_exceptions=True)
    assert list(map(type, results)) == [str, TypeError, UrsulaError, str, ValueError, TypeError]
    assert await content(stream) == [b"ac"]


async def test_appends_follow_a_stream_that_is_created_again(url: str, bucket: str) -> None:
    async with AsyncUrsula(url) as one, AsyncUrsula(url) as other:
        stream = one.stream(f"{bucket}/a")
        with pytest.raises(StreamNotFoundError):
            await stream.append("x")
        for content_type, stored in [("application/json", "x"), ("text/plain", b"x")] * 2:
            await other.stream(stream.name).delete()
            await other.stream(stream.name, content_type=content_type).create()
            await stream.append("x")
            assert await content(stream) == [stored]


async def test_conditions(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a")
    await stream.create()
    first = await stream.append(1, seq="a")
    second = await stream.append(2, if_match=first)
    with pytest.raises(OffsetMismatchError) as caught:
        await stream.append(3, if_match=first)
    error = pickle.loads(pickle.dumps(caught.value))
    assert (error.offset, error.status, error.maybe_applied) == (second, 412, False)
    with pytest.raises(UrsulaError, match="stream_seq_conflict"):
        await stream.append(3, seq="a")
    with pytest.raises(ValueError, match="stream-seq"):
        await stream.append(3, seq="b\n")
    assert await stream.close() == await stream.close() == second
    with pytest.raises(StreamClosedError):
        await stream.append(3)


async def test_settings_and_forks(ursula: AsyncUrsula, bucket: str) -> None:
    stream, fork = ursula.stream(f"{bucket}/a"), ursula.stream(f"{bucket}/b")
    assert await stream.info() is None
    await stream.create(ttl=timedelta(days=1), max_age=timedelta(hours=1), max_bytes=1000)
    await stream.retain(max_bytes=0)
    info = await stream.info()
    assert info
    assert (info.ttl, info.max_age, info.max_bytes) == (timedelta(1), timedelta(hours=1), None)
    offset = await stream.append(1)
    await stream.append(2)
    end = datetime(2100, 1, 1, tzinfo=UTC)
    await fork.create(fork_of=stream.name, fork_offset=offset, expires_at=end)
    assert await content(fork) == [1]
    assert (info := await fork.info())
    assert info.expires_at == end
    assert await fork.delete()
    assert not await fork.delete()


async def test_mistakes_are_named(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a")
    wrong: list[tuple[dict[str, Any], str]] = [
        ({"ttl": 60}, "timedelta"),
        ({"ttl": timedelta(-1)}, "negative"),
        ({"tll": timedelta(1)}, "unexpected argument tll"),
        ({"expires_at": datetime(2100, 1, 1)}, "time zone"),  # noqa: DTZ001
    ]
    for settings, message in wrong:
        with pytest.raises((TypeError, ValueError), match=message):
            await stream.create(**settings)
    for name in ["", "a//b", "a/../b", "/a", "a/"]:
        with pytest.raises(ValueError, match="not a valid name"):
            ursula.stream(name)
    for url in ["localhost:4437", "http://me:secret@localhost", "http://localhost/v1/stream/a"]:
        with pytest.raises(ValueError, match="URL of"):
            AsyncUrsula(url)
    await stream.create()
    with pytest.raises(TypeError, match="got a str"):
        await stream.extend("text")


async def test_a_writer_learns_that_a_recovery_has_lost_its_message(url: str, bucket: str) -> None:
    async def recovered(request: httpx.Request, forward: Forward) -> httpx.Response:
        if request.headers.get("producer-seq") == "1":
            return httpx.Response(409, json={"error": {"code": "producer_gap", "message": ""}})
        response = await forward(request)
        if "offset" in request.url.params:
            response.headers["stream-truncated-offset"] = "0" * 20
        return response

    async with AsyncUrsula(url, transport=Proxy(recovered)) as ursula:
        stream = ursula.stream(f"{bucket}/a")
        await stream.create()
        await stream.append(1)
        with pytest.raises(StreamTruncatedError) as caught:
            await stream.append(2)
        assert (caught.value.offset, caught.value.maybe_applied) == ("0" * 20, False)
        await stream.append(3)
        assert (await stream.last(5)).messages == [1, 3]


async def test_what_came_before_the_error_of_a_source_is_stored(
    ursula: AsyncUrsula, bucket: str
) -> None:
    async def model() -> AsyncIterator[str]:
        yield "a"
        yield ""
        yield "b"
        raise TimeoutError("the model")

    stream = ursula.stream(f"{bucket}/a", content_type="text/plain")
    await stream.create()
    with pytest.raises(TimeoutError, match="the model"):
        await stream.extend(model())
    assert await content(stream) == [b"ab"]
    assert await stream.extend([]) == f"{2:020}"


async def test_nothing_follows_a_message_that_is_refused(url: str, bucket: str) -> None:
    async def limit(request: httpx.Request, forward: Forward) -> httpx.Response:
        return httpx.Response(413) if len(request.content) > 100 else await forward(request)

    async with AsyncUrsula(url, transport=Proxy(limit)) as ursula:
        stream = ursula.stream(f"{bucket}/a")
        await stream.create()
        with pytest.raises(UrsulaError, match="413") as caught:
            await stream.extend([*range(100), "x" * 100, *range(100)])
        assert caught.value.maybe_applied
        assert await content(stream) == list(range(100))


@pytest.mark.parametrize("pause", [0.01, 60])
@pytest.mark.parametrize("deed", ["close", "delete", "replace"])
async def test_the_end_of_a_stream_stops_its_source(
    url: str, ursula: AsyncUrsula, bucket: str, deed: str, pause: float
) -> None:
    stopped = asyncio.Event()

    async def model() -> AsyncIterator[str]:
        try:
            while True:
                yield "a"
                await asyncio.sleep(pause)
        finally:
            stopped.set()

    async with AsyncUrsula(url) as other, asyncio.timeout(30):
        stream = other.stream(f"{bucket}/a")
        await stream.create()
        writing = asyncio.create_task(ursula.stream(stream.name).extend(model()))
        await eventually(lambda: content(stream))
        await (stream.close() if deed == "close" else stream.delete())
        if deed == "replace":
            await stream.create()
        gone = (StreamNotFoundError, StreamReplacedError)
        with pytest.raises(StreamClosedError if deed == "close" else gone):
            await writing
        assert stopped.is_set()
        assert deed != "replace" or await content(stream) == []


async def test_a_fast_source_waits_for_the_connection(url: str, bucket: str) -> None:
    sent = 0

    async def count(request: httpx.Request, forward: Forward) -> httpx.Response:
        nonlocal sent
        sent += len(request.content)
        return await forward(request)

    async def file() -> AsyncIterator[bytes]:
        for n in range(24):
            assert n * 2**19 - sent <= 2**22
            yield bytes(2**19)

    async with AsyncUrsula(url, transport=Proxy(count)) as ursula:
        stream = ursula.stream(f"{bucket}/a", content_type="application/octet-stream")
        await stream.create()
        assert int(await stream.extend(file())) == 24 * 2**19
        await stream.delete()


async def test_without_multi_writes_many_writers_send_more_at_once(url: str, bucket: str) -> None:
    async def at_once(request: httpx.Request, forward: Forward) -> httpx.Response:
        return httpx.Response(200, headers={"stream-next-offset": "9" * 9})

    async def model() -> AsyncIterator[int]:
        for n in range(50):
            yield n
            await asyncio.sleep(0.001)

    async with AsyncUrsula(url, transport=(proxy := Proxy(at_once))) as ursula:
        began = time.monotonic()
        await asyncio.gather(*(ursula.stream(f"{bucket}/{n}").extend(model()) for n in range(30)))
        assert proxy.count("POST") <= 1 + 300 * (time.monotonic() - began)


async def test_each_caller_writes_with_its_own_token(bucket: str) -> None:
    """The tokens are those of `tests/python/package_test.ts`."""
    user = contextvars.ContextVar("user", default="owner\n")

    url = os.environ["URSULA_GUARDED_URL"]
    # The stranger's token looks like an expired one of the owner, so its append is retried.
    async with AsyncUrsula(url, token=user.get, retry_for=timedelta(seconds=1)) as ursula:
        stream = ursula.stream(f"{bucket}/a")
        await stream.create()

        async def append_as(token: str) -> str:
            user.set(token)
            return await stream.append(token)

        tokens = ["appender", "stranger", "owner"]
        results = await asyncio.gather(*map(append_as, tokens), return_exceptions=True)
        assert [getattr(result, "status", 200) for result in results] == [200, 401, 200]
        user.set("appender")
        await stream.extend([1, 2])
        user.set("owner")
        assert await content(stream) == ["appender", "owner", 1, 2]


async def test_a_producer_is_kept_while_its_last_append_can_still_arrive(
    url: str, bucket: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ursula._producer.STREAMS_MAX", 2)
    held: list[httpx.Request] = []

    async def hold(request: httpx.Request, forward: Forward) -> httpx.Response:
        if b"late" in request.content:
            held.append(request)
            raise httpx.ReadError("lost")
        return await forward(request)

    proxy = Proxy(hold)
    async with AsyncUrsula(url, transport=proxy, retry_for=timedelta(0)) as ursula:
        stream = ursula.stream(f"{bucket}/a")
        await stream.create()
        with pytest.raises(UrsulaError, match="lost"):
            await stream.append("late")
        for name in "bcd":
            await ursula.stream(f"{bucket}/{name}").create()
        await stream.append("next")
        await proxy.forward(held[0])
        assert await content(stream) == ["next"]
