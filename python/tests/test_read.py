import asyncio
import socket
import time
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from typing import Any

import httpx
import pytest
from network import Forward, Proxy, background, content, eventually

from ursula import (
    AsyncUrsula,
    StreamNotFoundError,
    StreamReplacedError,
    StreamTruncatedError,
    Ursula,
    UrsulaError,
)

pytestmark = pytest.mark.anyio


async def collect(source: AsyncIterator[Any], into: list[Any]) -> None:
    async for message in source:
        into.append(message)


async def test_a_reader_starts_anywhere(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a")
    with pytest.raises(StreamNotFoundError):
        await content(stream)
    await stream.create()
    offset = await stream.append(1)
    await stream.extend([2, 3])
    starts: list[tuple[dict[str, Any], list[int]]] = [
        ({"start": offset}, [2, 3]),
        ({"start": "now"}, []),
        ({"max_bytes": 1}, [1, 2, 3]),
        ({"since": timedelta(hours=1)}, [1, 2, 3]),
        ({"since": datetime.now(UTC) + timedelta(hours=1)}, []),
    ]
    for options, expected in starts:
        assert [message async for message in stream.read(live=False, **options)] == expected
    batches = stream.batches(start="now")
    first = await anext(batches)
    assert (first.messages, first.up_to_date) == ([], True)
    await stream.append(4)
    await stream.close()
    assert [(batch.messages, batch.closed) async for batch in batches] == [([4], True)]
    await stream.delete()
    await stream.create()
    with pytest.raises(StreamReplacedError):
        await anext(stream.read(start=first.offset, incarnation=first.incarnation))


async def test_last_pages_back(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a", content_type="application/octet-stream")
    await stream.create()
    assert (await stream.last(2)).messages == []
    messages = [b"\r\n", b"--", b"a\r\n\r\nb", b"\xff\n", b"\r"]
    await stream.extend(messages)
    pages = [await stream.last(2)]
    while pages[0].has_earlier:
        pages.insert(0, await stream.last(2, before=pages[0].start))
    assert [page.messages for page in pages] == [messages[:1], messages[1:3], messages[3:]]
    assert pages[0].times[0]
    assert abs(pages[0].times[0] - datetime.now(UTC)) < timedelta(minutes=5)


async def test_a_snapshot_replaces_messages(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a/b")
    await stream.create()
    offsets = [await stream.append(n) for n in range(5)]
    assert await stream.publish_snapshot({"count": 1}, offsets[0])
    with pytest.raises(UrsulaError, match="snapshot_ignored"):
        await content(stream)
    seen: list[object] = []
    async for message in stream.read(on_snapshot=seen.append, max_bytes=1, live=False):
        seen.append(message)
        if message == 1:
            assert await stream.publish_snapshot(b"four", offsets[3])
    assert seen == [{"count": 1}, 1, b"four", 4]
    assert not await stream.publish_snapshot({}, offsets[1])
    with pytest.raises(StreamReplacedError):
        await stream.publish_snapshot({}, offsets[4], incarnation="other")


def test_a_reducer_can_use_the_client(plain: Ursula, bucket: str) -> None:
    stream, rates = plain.stream(f"{bucket}/a"), plain.stream(f"{bucket}/rates")
    stream.create(messages=[1, 2])
    rates.create(messages=[10])
    assert stream.load(lambda total, one: total + one * rates.last(1).messages[0], 0).state == 30


async def test_a_load_refuses_an_async_reducer(ursula: AsyncUrsula, bucket: str) -> None:
    async def newest(_state: Any, message: object) -> object:
        return message

    stream = ursula.stream(f"{bucket}/a")
    await stream.create(messages=[1, 2])
    with pytest.raises(TypeError, match="plain function"):
        await stream.load(newest, None)


def test_a_load_takes_null_for_a_state(plain: Ursula, bucket: str) -> None:
    stream = plain.stream(f"{bucket}/a")
    stream.create()
    stream.publish_snapshot(None, stream.append("deleted"))
    assert stream.load(lambda _, one: one, "initial").state is None


def test_a_stream_object_forgets_old_offsets(plain: Ursula, bucket: str) -> None:
    stream = plain.stream(f"{bucket}/a")
    stream.create()
    first = stream.append(1)
    stream.append_batch([1] * 300)
    recent = stream.last(299).offsets[-1]
    stream.delete()
    stream.create(messages=[2] * 301)
    assert [stream.save_checkpoint(1, offset) for offset in (first, recent)] == [True, False]


def test_a_checkpoint_keeps_the_messages(plain: Ursula, bucket: str) -> None:
    stream = plain.stream(f"{bucket}/a/b")
    stream.create()

    def load() -> list[object]:
        seen: list[object] = []
        seen.extend(stream.read(start="checkpoint", on_snapshot=seen.append, live=False))
        return seen

    assert stream.save_checkpoint([], f"{0:020}")
    first, second = stream.append_batch([1, 2]), stream.append(3)
    assert load() == [[], 1, 2, 3]
    assert stream.save_checkpoint(b"\xff", first)
    assert load() == [b"\xff", 3]
    assert stream.save_checkpoint(6, second)
    assert not stream.save_checkpoint(3, first)
    with pytest.raises(TypeError, match="needs the offset"):
        stream.save_checkpoint(6, 4)  # type: ignore[arg-type]
    with pytest.raises(UrsulaError, match=r"snapshot_ignored: .*checkpoint.*on_snapshot"):
        next(stream.read(start="checkpoint"))
    assert (load(), list(stream.read(live=False))) == ([6], [1, 2, 3])
    assert [stream.delete_checkpoint(), stream.delete_checkpoint()] == [True, False]
    assert load() == [1, 2, 3]


async def test_a_reader_is_told_of_messages_that_were_too_old(
    ursula: AsyncUrsula, bucket: str, url: str
) -> None:
    stream = ursula.stream(f"{bucket}/a")
    await stream.create()
    async with httpx.AsyncClient() as client:
        fold = {"builtin": "state-protocol", "compact": True}
        (await client.put(f"{url}/{bucket}/a/fold", json=fold)).raise_for_status()
    await stream.retain(max_bytes=10)
    rows = [{"type": "t", "key": k, "value": 1, "headers": {"operation": "insert"}} for k in "abc"]
    start = await stream.append(rows[0])
    await stream.extend(rows[1:])

    async def is_trimmed() -> bool:
        return (await stream.last(3)).messages == rows[2:]

    await eventually(is_trimmed)
    batch = await anext(stream.batches(start=start))
    assert (batch.skipped, batch.messages) == (True, rows[2:])
    with pytest.raises(UrsulaError, match=f"messages_skipped: .*{stream.name} .*on_gap"):
        await anext(stream.read(start=start))
    assert await anext(stream.read(since=timedelta(hours=1))) == rows[2]
    # The rows are the whole state.
    assert len([row async for row in stream.read(on_snapshot=print, live=False)]) == len(rows)


@pytest.mark.parametrize("content_type", ["application/json", "text/plain"])
async def test_only_a_reader_of_a_state_is_told_of_a_cut_beginning(
    ursula: AsyncUrsula, bucket: str, content_type: str
) -> None:
    stream = ursula.stream(f"{bucket}/a", content_type=content_type)
    await stream.create()
    seen: list[object] = []
    assert [one async for one in stream.read(on_snapshot=seen.append, live=False)] == []
    await stream.publish_snapshot("state", await stream.append("replaced"))
    await stream.extend(["deleted", "left"])
    await stream.retain(max_bytes=1)

    async def is_trimmed() -> bool:
        return len((await stream.last(2)).messages) == 1

    async def load(**options: Any) -> list[object]:
        return [one async for one in stream.read(live=False, **options)]

    await eventually(is_trimmed)
    left = await load()
    assert left in (["left"], [b"left"])
    assert await load(on_snapshot=seen.append, since=timedelta(hours=1)) == left
    assert await load(on_snapshot=seen.append, start="now") == []
    for start in (None, "checkpoint"):
        with pytest.raises(UrsulaError, match="messages_skipped"):
            await load(on_snapshot=seen.append, start=start)
    assert await load(on_snapshot=seen.append, on_gap=lambda: seen.append("gap")) == left
    assert seen == ["gap"]


async def test_a_reader_continues_after_the_state_of_a_fold(
    ursula: AsyncUrsula, bucket: str
) -> None:
    stream = ursula.stream(f"{bucket}/a")
    await stream.create()
    assert await stream.set_fold("json-merge-patch")
    offset = await stream.extend([{"a": 1}, {"b": 2}])
    state = await stream.state()
    assert (state.state, state.offset, state.error) == ({"a": 1, "b": 2}, offset, None)
    states = []

    async def on_snapshot(state: object) -> None:
        states.append(state)
        await stream.append({"c": 3})

    assert await anext(stream.read(start="state", on_snapshot=on_snapshot)) == {"c": 3}
    assert states == [{"a": 1, "b": 2}]


async def test_only_aclose_ends_a_reader_early(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a")
    await stream.create()
    await stream.publish_snapshot("state", await stream.append(1))
    await stream.extend([2, 3])
    failing = stream.read()
    for _ in range(2):
        with pytest.raises(UrsulaError, match="snapshot_ignored"):
            await anext(failing)
    states: list[str] = []

    async def hang_once(state: str) -> None:
        states.append(state)
        await asyncio.sleep(60 * (len(states) == 1))

    reader: Any = stream.read(on_snapshot=hang_once)
    async with background(anext(reader)):
        await eventually(lambda: states)
        with pytest.raises(RuntimeError, match="already waiting"):
            await anext(reader)
    assert (await anext(reader), states) == (2, ["state", "state"])
    await reader.aclose()
    assert [message async for message in reader] == []


async def test_a_cancelled_caller_leaves_a_shared_token_refresh(url: str, bucket: str) -> None:
    refresh: asyncio.Future[str] = asyncio.Future()
    asked = asyncio.Event()

    async def token() -> str:
        asked.set()
        return await refresh

    async with AsyncUrsula(url, token=token) as ursula:
        stream = ursula.stream(f"{bucket}/a")
        async with background(stream.info()):
            await asked.wait()
        refresh.set_result("token")
        assert await stream.create()


async def test_the_client_leaves_nodes_that_refuse_or_hang(url: str, bucket: str) -> None:
    with socket.socket() as refusing, socket.create_server(("127.0.0.1", 0)) as hanging:
        refusing.bind(("127.0.0.1", 0))
        urls = [f"http://127.0.0.1:{one.getsockname()[1]}" for one in (refusing, hanging)]
        async with AsyncUrsula([*urls, f"{url}/v1/stream/"]) as ursula:
            assert await ursula.stream(f"{bucket}/a").create()


async def test_the_client_waits_for_retry_after_and_for_its_token(url: str, bucket: str) -> None:
    times: list[float] = []
    tokens = iter([None, "a", "b"])

    async def token() -> str:
        if found := next(tokens):
            return found
        raise ConnectionError("the login is down")

    async def busy(request: httpx.Request, forward: Forward) -> httpx.Response:
        times.append(time.monotonic())
        if request.headers["authorization"] == "Bearer a":
            return httpx.Response(429, headers={"retry-after": "1"})
        return await forward(request)

    async with AsyncUrsula([url] * 3, token=token, transport=Proxy(busy)) as ursula:
        assert await ursula.stream(f"{bucket}/a").create()
    assert times[1] - times[0] >= 1


async def test_waiting_readers_hold_up_no_write(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a")
    await stream.create()
    await stream.append(1)
    seen: list[int] = []
    readers = asyncio.gather(*(collect(stream.read(), seen) for _ in range(120)))
    async with background(readers), asyncio.timeout(15):
        await eventually(lambda: len(seen) == 120)
        await stream.append(2)
        await stream.close()
        await readers
    assert sorted(seen) == [1] * 120 + [2] * 120


async def test_a_reader_learns_of_a_recovery(url: str, bucket: str) -> None:
    async def recovered(request: httpx.Request, forward: Forward) -> httpx.Response:
        response = await forward(request)
        response.headers["stream-truncated-offset"] = "0" * 20
        return response

    async with AsyncUrsula(url, transport=Proxy(recovered)) as ursula:
        await ursula.stream(f"{bucket}/a").create()
        with pytest.raises(StreamTruncatedError):
            await content(ursula.stream(f"{bucket}/a"))


@pytest.mark.parametrize("start", ["-1", "now", f"{2:020}"])
@pytest.mark.parametrize(
    "lost", ["query", "cache", "offset", "live", "stream-next-offset", "stream-up-to-date"]
)
async def test_a_wrong_proxy_never_makes_a_reader_repeat_messages_or_requests(
    url: str, ursula: AsyncUrsula, bucket: str, lost: str, start: str
) -> None:
    cache: list[httpx.Response] = []

    async def wrong(request: httpx.Request, forward: Forward) -> httpx.Response:
        assert len(proxy.requests) < 10
        request.url = request.url.copy_remove_param(lost)
        if lost == "query":
            request.url = request.url.copy_with(query=None)
        cache.append(cache[0] if cache and lost == "cache" else await forward(request))
        cache[-1].headers.pop(lost, None)
        return cache[-1]

    await ursula.stream(f"{bucket}/a").create()
    await ursula.stream(f"{bucket}/a").extend([1, 2])
    seen: list[int] = []
    async with AsyncUrsula(url, transport=(proxy := Proxy(wrong))) as client:
        with pytest.raises(UrsulaError, match=r"check that proxies|offset_required"):
            await collect(client.stream(f"{bucket}/a").read(start=start), seen)
    assert seen in ([], {"-1": [1, 2], "now": []}.get(start, [2]))


async def test_last_keeps_to_max_bytes(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a")
    await stream.create()
    await stream.extend([1, 2, 3])
    assert (await stream.last(3, max_bytes=4)).messages == [2, 3]
