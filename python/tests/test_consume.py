"""What the contract can't say of `consume()`: cancellation, threads, and Python's own API."""

import asyncio
import json
import signal
import threading
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import httpx
import pytest
from network import Forward, Proxy, background, content, eventually
from subscriptions import finished, publish_at_once, subscribe, webhook_receiver

from ursula import AsyncEvent, AsyncEvents, AsyncUrsula, Event, Subscription, Ursula
from ursula._event_page import PageReader

pytestmark = pytest.mark.anyio
LONG = timedelta(minutes=10)


def plain_jobs(plain: Ursula, bucket: str) -> Subscription:
    subscription = plain.subscription(bucket)
    subscription.create(pattern=f"{bucket}/in/*", lease=LONG)
    plain.stream(f"{bucket}/in/a").create()
    plain.stream(f"{bucket}/in/a").extend([1, 2, 3, 4])
    return subscription


def next_message(subscription: Subscription) -> int:
    stop = threading.Event()
    seen: list[int] = []

    def handle(event: Event[int]) -> None:
        seen.append(event.message)
        stop.set()

    subscription.consume(handle, stop=stop)
    (message,) = seen
    return message


@pytest.mark.parametrize("has_output", [False, True])
@pytest.mark.parametrize("ticks", range(10))
async def test_a_cancelled_worker_repeats_no_finished_event(
    ursula: AsyncUrsula, bucket: str, ticks: int, has_output: bool
) -> None:
    """The handler ends at each step of the cancellation's way to it."""
    done: list[int] = []

    async def handle(event: AsyncEvent[int]) -> int:
        if event.message == 2 and working.cancel():
            for _ in range(ticks):
                await asyncio.sleep(0)
        done.append(event.message)
        return event.message

    output = f"{bucket}/out" if has_output else None
    subscription = await subscribe(ursula, bucket, {"a": [1, 2, 3]}, lease=LONG)
    async with background(subscription.consume(handle, output=output)) as working:
        await asyncio.wait([working])
    async with background(subscription.consume(handle, output=output)):
        await finished(subscription)
    assert done == [1, 2, 3]
    assert not output or await content(ursula.stream(output)) == done


async def test_a_cancellation_does_not_lose_the_last_acknowledgement(
    url: str, ursula: AsyncUrsula, bucket: str
) -> None:
    async def cancel(request: httpx.Request, forward: Forward) -> httpx.Response:
        if request.url.path.endswith("/ack"):
            working.cancel()
            await asyncio.sleep(0.05)
        return await forward(request)

    subscription = await subscribe(ursula, bucket, {"a": [1]}, lease=LONG)
    async with AsyncUrsula(url, transport=Proxy(cancel)) as client:
        work = client.subscription(bucket).consume(lambda _: asyncio.sleep(0))
        async with background(work) as working:
            await asyncio.wait([working])
    await finished(subscription)


def test_the_end_of_the_event_loop_keeps_only_finished_events(
    url: str, plain: Ursula, bucket: str
) -> None:
    hanging = asyncio.Event()

    async def handle(event: AsyncEvent[int]) -> None:
        if event.message == 3:
            hanging.set()
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(60)

    async def work() -> None:
        async with AsyncUrsula(url) as client:
            await client.subscription(bucket).consume(handle)

    async def main() -> object:
        task = asyncio.create_task(work())
        await asyncio.wait_for(hanging.wait(), 60)
        return task

    subscription = plain_jobs(plain, bucket)
    asyncio.run(main())
    assert next_message(subscription) == 3


@pytest.mark.parametrize("concurrency", [1, 2])
def test_an_interrupted_handler_only_repeats_its_own_event(
    plain: Ursula, bucket: str, concurrency: int
) -> None:
    def handle(event: Event[int]) -> None:
        if event.message == 3:
            raise KeyboardInterrupt

    subscription = plain_jobs(plain, bucket)
    with pytest.raises(KeyboardInterrupt):
        subscription.consume(handle, concurrency=concurrency)
    assert next_message(subscription) == 3


def test_ctrl_c_waits_for_a_handler_in_another_thread(plain: Ursula, bucket: str) -> None:
    interrupted = threading.Event()

    def interrupt(*_: object) -> None:
        interrupted.set()
        raise KeyboardInterrupt

    def handle(event: Event[int]) -> None:
        if event.message == 2:
            signal.raise_signal(signal.SIGINT)
            assert interrupted.wait(60)
            assert not event.cancelled.wait(0.3)

    subscription = plain_jobs(plain, bucket)
    previous = signal.signal(signal.SIGINT, interrupt)
    try:
        with pytest.raises(KeyboardInterrupt):
            subscription.consume(handle, concurrency=2)
    finally:
        signal.signal(signal.SIGINT, previous)
    assert next_message(subscription) == 3


async def test_a_failure_lets_the_other_streams_of_its_lease_finish(
    ursula: AsyncUrsula, bucket: str
) -> None:
    both = asyncio.Barrier(2)

    async def handle(event: AsyncEvent[str]) -> None:
        await both.wait()
        if event.message == "bad":
            raise KeyError
        await asyncio.sleep(0.1)

    subscription = await subscribe(ursula, bucket, {"a": [], "b": []})
    await subscription.update(concurrency=None)
    await ursula.stream(f"{bucket}/in/a").append("bad")
    await ursula.stream(f"{bucket}/in/b").append("good")
    with pytest.raises(KeyError):
        await asyncio.wait_for(subscription.consume(handle, concurrency=2), 60)
    assert (info := await subscription.info())
    assert info.waiting == 1


async def test_a_busy_stream_gives_others_a_turn(ursula: AsyncUrsula, bucket: str) -> None:
    stop = asyncio.Event()
    seen: list[int] = []

    async def handle(event: AsyncEvent[int]) -> None:
        seen.append(event.message)
        if event.message == 0:
            await ursula.stream(f"{bucket}/in/b").append(-1)
        if event.message == -1:
            stop.set()
        await asyncio.sleep(0.05)

    subscription = await subscribe(ursula, bucket, {"a": list(range(200)), "b": []})
    await asyncio.wait_for(subscription.consume(handle, stop=stop), 60)
    assert seen.index(-1) < 100


@pytest.mark.parametrize("takes_snapshots", [False, True])
def test_a_snapshot_is_no_event(
    url: str, plain: Ursula, bucket: str, takes_snapshots: bool, caplog: pytest.LogCaptureFixture
) -> None:
    @dataclass
    class Receipt:
        order: int

    stop = threading.Event()
    states: dict[str, str] = {}

    def handle(event: Event[int]) -> Receipt:
        stop.set()
        event.write(f"{bucket}/answer", [event.message])
        return Receipt(event.message)

    subscription = plain_jobs(plain, bucket)
    publish_at_once(url, bucket, "a", 4, "two")
    on_snapshot = states.setdefault if takes_snapshots else None
    subscription.consume(handle, on_snapshot=on_snapshot, output=f"{bucket}/out", stop=stop)
    assert list(plain.stream(f"{bucket}/out").read(live=False)) == [{"order": 3}]
    assert list(plain.stream(f"{bucket}/answer").read()) == [3]
    assert states == ({"two": f"{bucket}/in/a"} if takes_snapshots else {})
    assert ("events_lost" in caplog.text) != takes_snapshots


@pytest.mark.parametrize(
    ("size", "expected"), [(None, [[b"a"], [b"bc"], [b"d"]]), (2, [[b"a", b"bc"], [b"d"]])]
)
async def test_batches_of_bytes_have_whole_appends(
    ursula: AsyncUrsula, bucket: str, size: int | None, expected: list[list[bytes]]
) -> None:
    batches = []

    async def handle(events: AsyncEvents[bytes]) -> None:
        batches.append(events.messages)

    subscription = await subscribe(ursula, bucket, {})
    stream = ursula.stream(f"{bucket}/in/a", content_type="text/plain")
    await stream.create()
    await stream.extend(["a", "bc", "d"])
    async with background(subscription.work(handle, batch_size=size)):
        await finished(subscription)
    assert batches == expected


def test_mistakes_are_raised_before_any_event_fails(plain: Ursula) -> None:
    with pytest.raises(ValueError, match="batch_size"):
        plain.subscription("a").work(print, batch_size=0)
    with pytest.raises(TypeError, match="must be a function"):
        plain.subscription("a").consume(None)  # type: ignore[arg-type]


async def test_an_event_after_a_recovery_does_not_get_the_id_of_a_lost_one(url: str) -> None:
    gap = 2**40

    def respond(request: httpx.Request) -> httpx.Response:
        headers = {"stream-next-offset": f"{gap + 4:020}", "stream-incarnation": "i"}
        if "last" not in request.url.params:
            return httpx.Response(200, headers=headers, json=[1, 3])
        part = "--x\r\nContent-Type: application/json\r\nStream-First-Offset: {:020}\r\n\r\n{}\r\n"
        headers |= {"content-type": "multipart/mixed; boundary=x", "stream-first-offset": "0"}
        body = part.format(0, 1) + part.format(gap + 2, 3) + "--x--\r\n"
        return httpx.Response(200, headers=headers, content=body)

    async with AsyncUrsula(url, transport=httpx.MockTransport(respond)) as client:
        page = await PageReader(client._connection, client.stream("a")._paths, start="0").page()
    assert (page.messages, page.ids) == ([1, 3], ["i.0", "i.e13wu1oi"])


@pytest.mark.parametrize("is_confined", [False, True])
async def test_the_client_picks_restores_and_deletes_a_wake_stream(
    url: str, ursula: AsyncUrsula, bucket: str, is_confined: bool
) -> None:
    async def guard(request: httpx.Request, forward: Forward) -> httpx.Response:
        if is_confined and request.url.path.startswith("/v1/stream/_wakes/"):
            return httpx.Response(403, json={"error": {"code": "forbidden", "message": "no"}})
        return await forward(request)

    wakes = ursula.stream(f"{bucket}/in/" * is_confined + f"_wakes/{bucket}_a")
    async with AsyncUrsula(url, transport=Proxy(guard)) as client:
        subscription = client.subscription(f"{bucket}.a")
        assert await subscription.create(pattern=f"{bucket}/in/*/*")
        assert (info := await wakes.info())
        assert info.max_bytes == 64 * 1024
        await wakes.delete()
        async with background(subscription.consume(lambda _: asyncio.sleep(0))):
            await eventually(wakes.info)
        await subscription.delete()
    assert await wakes.info() is None


async def test_a_named_wake_stream_is_kept(ursula: AsyncUrsula, bucket: str) -> None:
    subscription = await subscribe(ursula, bucket, {})
    assert not await subscription.create_or_update(pattern=f"{bucket}/in/*")
    await subscription.delete()
    assert await ursula.stream(f"{bucket}/wakes").info()


async def test_a_webhook_is_consumed_without_asyncio(
    ursula: AsyncUrsula, plain: Ursula, bucket: str
) -> None:
    async with webhook_receiver() as (hook, requests):
        await ursula.subscription(bucket).create(pattern=f"{bucket}/in/*", webhook=hook)
        await ursula.stream(f"{bucket}/in/a").create()
        await ursula.stream(f"{bucket}/in/a").append(1)
        wake = plain.webhook(*await asyncio.wait_for(requests.get(), 60), subscription=bucket)
    wake.consume(lambda event: event.message, output=f"{bucket}/out")
    assert await content(ursula.stream(f"{bucket}/out")) == [1]


async def test_a_known_wake_stream_needs_no_permission_to_create_it(
    url: str, ursula: AsyncUrsula, bucket: str
) -> None:
    async def guard(request: httpx.Request, forward: Forward) -> httpx.Response:
        if request.url.path.endswith("/wakes"):
            return httpx.Response(403, json={"error": {"code": "forbidden", "message": "no"}})
        return await forward(request)

    await subscribe(ursula, bucket, {})
    async with AsyncUrsula(url, transport=Proxy(guard)) as client:
        assert not await client.subscription(bucket).create(pattern=f"{bucket}/in/*")


async def test_webhooks_report_each_loss_once(
    ursula: AsyncUrsula, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(ursula._keys, "verify", lambda *_: asyncio.sleep(0))
    for count, reports in [(2, 1), (2, 1), (3, 2)]:
        body = {
            "callback_url": "/v1/stream/__ds/subscriptions/a/callback",
            "callback_token": "t",
            "subscription_id": "a",
            "generation": 1,
            "wake_id": "w",
            "streams": [],
            "messages_lost": count,
            "last_lost_at": datetime.now(UTC).isoformat(),
        }
        await ursula.webhook(json.dumps(body).encode(), {}, subscription="a")
        assert caplog.text.count("events_lost") == reports


async def test_events_that_retention_deletes_during_a_lease_count_as_lost(
    ursula: AsyncUrsula, bucket: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ursula._pacing.Pacing.ends_turn", lambda *_: False)
    stream = ursula.stream(f"{bucket}/in/a")
    seen = []

    async def is_trimmed() -> bool:
        return not (await stream.last(1)).has_earlier

    async def is_counted() -> bool:
        info = await subscription.info()
        return info is not None and info.lost == 1

    async def handle(event: AsyncEvent[str]) -> None:
        seen.append(event.message[0])
        await stream.retain(max_bytes=70_000)
        await eventually(is_trimmed)

    # Each takes a read of its own.
    subscription = await subscribe(ursula, bucket, {"a": [letter * 70_000 for letter in "abc"]})
    async with background(subscription.consume(handle)):
        await finished(subscription)
    assert seen == ["a", "c"]
    await eventually(is_counted)


async def test_an_output_that_is_deleted_during_an_event_does_not_repeat_it(
    ursula: AsyncUrsula, bucket: str
) -> None:
    calls: list[int] = []
    output = ursula.stream(f"{bucket}/out")

    async def handle(event: AsyncEvent[int]) -> int:
        calls.append(event.message)
        if len(calls) <= 2:
            await output.delete()
        if len(calls) == 2:
            await output.create()
        return event.message

    subscription = await subscribe(ursula, bucket, {"a": [1, 2, 3]}, lease=LONG)
    async with background(subscription.consume(handle, output=output)):
        await finished(subscription)
    assert (calls, await content(output)) == ([1, 2, 3], [2, 3])


async def test_inherited_results_are_skipped_without_a_warning(
    url: str, bucket: str, caplog: pytest.LogCaptureFixture
) -> None:
    entry = {"incarnation": "a", "min_offset": f"{0:020}", "end_offset": f"{2:020}", "shift": 0}

    async def add_lineage(request: httpx.Request, forward: Forward) -> httpx.Response:
        response = await forward(request)
        if response.is_error or not request.url.path.endswith("/claim"):
            return response
        claim = response.json()
        claim["streams"][0]["lineage"] = [entry]
        return httpx.Response(200, json=claim)

    async def echo(event: AsyncEvent[int]) -> int:
        return event.message

    proxy = Proxy(add_lineage)
    async with AsyncUrsula(url, transport=proxy) as client:
        subscription = await subscribe(client, bucket, {"a": [1, 2]})
        output = client.stream(f"{bucket}/out")
        await output.create()
        headers = {"stream-input": f"/v1/stream/{bucket}/in/a -1 {2:020}~a"}
        await proxy.forward(httpx.Request("POST", f"{url}/{output.name}", headers=headers))
        async with background(subscription.consume(echo, output=output)):
            await eventually(lambda: content(output))
        assert await content(output) == [2]
    assert "its own output" not in caplog.text


async def test_a_result_that_a_quota_refuses_is_stored_later_without_another_call(
    url: str, bucket: str
) -> None:
    calls: list[int] = []

    async def echo(event: AsyncEvent[int]) -> int:
        calls.append(event.message)
        return event.message

    async def lift_quota(request: httpx.Request, forward: Forward) -> httpx.Response:
        response = await forward(request)
        if response.status_code == 507:
            await client.bucket(bucket).set_quota("kim", 0)
        return response

    async with AsyncUrsula(url, transport=Proxy(lift_quota)) as client:
        subscription = await subscribe(client, bucket, {"a": [1]})
        output = client.stream(f"{bucket}/kim/out")
        await output.create()
        await client.bucket(bucket).set_quota("kim", 1)
        async with background(subscription.consume(echo, output=output)):
            await eventually(lambda: content(output))
        assert (calls, await content(output)) == ([1], [1])


async def test_a_concurrency_may_be_infinite_but_not_nan(ursula: AsyncUrsula, bucket: str) -> None:
    async def handle(_: AsyncEvent[int]) -> None:
        pass

    subscription = await subscribe(ursula, bucket, {"a": [1]})
    counts: list[Any] = [float("inf"), float("nan"), 0, 1.5]
    for count in counts[1:]:
        with pytest.raises(ValueError, match="concurrency"):
            await subscription.consume(handle, concurrency=count)
    async with background(subscription.consume(handle, concurrency=counts[0])):
        await finished(subscription)
