import asyncio
from datetime import UTC, datetime, timedelta

import httpx
import pytest
from network import Forward, Proxy

from ursula import AsyncUrsula, OffsetMismatchError, Scheduled, Ursula, UrsulaError

pytestmark = pytest.mark.anyio
DAY = timedelta(days=1)


async def test_messages_wait_and_can_be_replaced_or_cancelled(
    ursula: AsyncUrsula, bucket: str
) -> None:
    stream = ursula.stream(f"{bucket}/a/b")
    await stream.create()
    time = datetime(2100, 1, 1, microsecond=1, tzinfo=UTC)
    far, *_ = await asyncio.gather(
        stream.schedule([1, 2], time),
        stream.schedule("old", DAY, key="a&b"),
        stream.append("now"),
        stream.schedule("new", DAY, key="a&b"),
    )
    assert far.deliver_at == time.replace(microsecond=1000)
    waiting = [(one.key, one.messages) async for one in stream.waiting()]
    assert waiting == [("a&b", ["new"]), (None, [[1, 2]])]
    assert [await stream.cancel("a&b"), await stream.cancel("a&b")] == [True, False]
    assert await stream.cancel(id=far.id)
    await stream.schedule("past", -DAY)
    soon = await stream.schedule("soon", timedelta(seconds=0.2))
    reader = stream.read()
    assert [await anext(reader) for _ in range(3)] == ["now", "past", "soon"]
    assert soon.deliver_at
    assert datetime.now(UTC) > soon.deliver_at - timedelta(seconds=0.05)


async def test_waiting_has_all_pages(ursula: AsyncUrsula, bucket: str) -> None:
    stream = ursula.stream(f"{bucket}/a", content_type="application/octet-stream")
    await stream.create()
    messages = [bytes([250 - 20 * n]) * 60_000 for n in range(12)]
    for message in messages:
        await stream.schedule(message, DAY)
    assert [one.messages async for one in stream.waiting()] == [[one] for one in messages]


async def test_a_lost_response_schedules_nothing_twice(url: str, bucket: str) -> None:
    async def twice(request: httpx.Request, forward: Forward) -> httpx.Response:
        await forward(request)
        return await forward(request)

    async with AsyncUrsula(url, transport=Proxy(twice)) as ursula:
        stream = ursula.stream(f"{bucket}/a")
        await stream.create()
        assert await stream.schedule(1, DAY) == Scheduled(id=None, deliver_at=None)
        assert [one.messages async for one in stream.waiting()] == [[1]]


def test_a_scheduled_message_can_be_conditional(plain: Ursula, bucket: str) -> None:
    stream, day = plain.stream(f"{bucket}/a"), timedelta(1)
    stream.create()
    stale, end = stream.append(1), stream.append(2)
    stream.schedule("expired", day, key="decision", seq="deadline")
    stream.schedule("approved", day, key="decision", if_match=end)
    with pytest.raises(UrsulaError, match="stream_seq_conflict"):
        stream.schedule("expired", day, key="decision", seq="deadline")
    with pytest.raises(OffsetMismatchError):
        stream.schedule("rejected", day, key="decision", if_match=stale)
    assert [waiting.messages for waiting in stream.waiting()] == [["approved"]]
