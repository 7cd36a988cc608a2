import asyncio
import json
import random
import time
from collections.abc import AsyncIterator
from datetime import timedelta
from typing import Any

import httpx
import pytest
from network import Forward, Proxy, background, content, eventually, unreliable
from subscriptions import finished, publish_at_once, subscribe, webhook_receiver

from ursula import (
    AsyncEvents,
    AsyncUrsula,
    GiveUp,
    InvalidSignatureError,
    RetryLater,
    StreamClosedError,
    UrsulaError,
)

pytestmark = pytest.mark.anyio
SHORT = timedelta(seconds=1)


async def test_settings(ursula: AsyncUrsula, bucket: str) -> None:
    subscription = ursula.subscription(bucket)
    settings: dict[str, Any] = {"pattern": f"{bucket}/*/*", "wake_stream": f"{bucket}/wakes"}
    assert await subscription.info() is None
    assert await subscription.create(**settings)
    await subscription.update(concurrency=3, lease=SHORT)
    assert not await subscription.create(**settings, lease=SHORT)
    with pytest.raises(UrsulaError, match="ALREADY_EXISTS"):
        await subscription.create(**settings)
    other: dict[str, Any] = settings | {"pattern": "other/*"}
    with pytest.raises(UrsulaError, match=r"pattern.* its jobs are done"):
        await subscription.create_or_update(**other)
    with pytest.raises(UrsulaError, match="can't get a webhook"):
        await subscription.update(webhook="https://example.com/")
    for more in [{"dead_letter_stream": f"{bucket}/failed", "concurrency": 2}, {}]:
        whole: dict[str, Any] = settings | more
        assert not await subscription.create_or_update(**whole)
        whole.setdefault("concurrency", 1000)
        assert not await subscription.create(**whole)
    await subscription.delete()
    with pytest.raises(UrsulaError, match="SUBSCRIPTION_NOT_FOUND"):
        await subscription.work(lambda _: asyncio.sleep(0))


async def test_an_ended_session_in_a_handler_uses_up_no_attempt(
    url: str, ursula: AsyncUrsula, bucket: str
) -> None:
    class LoginRequiredError(Exception):
        pass

    failures: list[Exception] = []
    is_logged_in = True

    def token() -> str:
        if not is_logged_in:
            raise LoginRequiredError
        return "any"

    async def handle(_: AsyncEvents[int]) -> None:
        nonlocal is_logged_in
        is_logged_in = bool(failures)
        try:
            await mails.append("sent")
        except LoginRequiredError as error:
            failures.append(error)
            raise

    settings = {"concurrency": 1, "max_attempts": 1, "dead_letter_stream": f"{bucket}/dead"}
    subscription = await subscribe(ursula, bucket, {"a": [1]}, **settings)
    async with AsyncUrsula(url, token=token, retry_for=timedelta(seconds=0.05)) as user:
        mails = user.stream(f"{bucket}/mails")
        await mails.create()
        async with background(subscription.work(handle)):
            await finished(subscription)
    assert len(failures) == 1
    assert await content(ursula.stream(mails.name)) == ["sent"]


async def test_each_event_has_one_answer_however_often_workers_die(
    url: str, ursula: AsyncUrsula, bucket: str
) -> None:
    async def handle(events: AsyncEvents[int]) -> list[tuple[str, int]]:
        await asyncio.sleep(random.random() / 100)
        return [(events.stream, event) for event in events.messages]

    async def work(client: AsyncUrsula) -> None:
        await client.subscription(bucket).work(handle, output=f"{bucket}/out", concurrency=3)

    async def ask(name: str) -> None:
        for event in range(12):
            await ursula.stream(name).append(event)
            await asyncio.sleep(random.random() / 5)

    async def dead(request: httpx.Request, forward: Forward) -> httpx.Response:
        raise httpx.ConnectError("dead")

    subscription = await subscribe(ursula, bucket, {name: [] for name in "abc"}, lease=SHORT)
    names = [f"{bucket}/in/{name}" for name in "abc"]
    asking = asyncio.gather(*map(ask, names))
    for _ in range(3):
        proxy = unreliable(0.15)
        async with AsyncUrsula(url, transport=proxy) as mortal, background(work(mortal)):
            await asyncio.sleep(random.random() / 2)
            proxy.behavior = dead
    async with background(work(ursula)):
        await asking
        await finished(subscription)
    answers = await content(ursula.stream(f"{bucket}/out"))
    for name in names:
        assert [event for stream, event in answers if stream == name] == list(range(12))


async def test_a_failing_event_is_given_up_alone_and_can_be_retried(
    ursula: AsyncUrsula, bucket: str, caplog: pytest.LogCaptureFixture
) -> None:
    is_fixed = False
    attempts = []

    async def handle(events: AsyncEvents[str]) -> list[str]:
        if "bad" in events.messages and not is_fixed:
            attempts.append((events.messages, events.attempt))
            async with events.writer(f"{bucket}/answer") as writer:
                await writer.write("half")
                raise KeyError("ü" * 2000)
        return events.messages

    jobs = {"a": ["one", "bad", "two"]}
    settings = {"dead_letter_stream": f"{bucket}/failed", "max_attempts": 2}
    subscription = await subscribe(ursula, bucket, jobs, **settings)
    async with background(subscription.work(handle, output=lambda name: f"{name}/out")):
        await finished(subscription)
        assert attempts == [(jobs["a"], 1), (["bad"], 1), (["bad"], 2)]
        assert await ursula.stream(f"{bucket}/answer").info() is None
        (failed,) = [event async for event in subscription.failed()]
        assert (failed.message, failed.attempts, failed.error[:12]) == ("bad", 2, "KeyError: 'ü")
        assert (failed.retry_error, failed.retry_failed_at) == (None, None)
        await subscription.retry()

        async def has_failed_again() -> bool:
            return any([event.retry_failed_at async for event in subscription.failed()])

        await eventually(has_failed_again)
        (again,) = [event async for event in subscription.failed()]
        assert (again.error, again.retry_error) == (failed.error, f"{failed.error[:199]}…")
        is_fixed = True
        assert (await subscription.retry()).events == 1
        answers = ursula.stream(f"{bucket}/in/a/out").read()
        assert [await anext(answers) for _ in range(3)] == ["one", "two", "bad"]
    assert f"an event of {bucket}/in/a has failed" in caplog.text


@pytest.mark.parametrize("mistake", ["hangs", "is cancelled", "yields", "other stream is closed"])
async def test_work_that_was_not_done_has_failed(
    ursula: AsyncUrsula, bucket: str, mistake: str
) -> None:
    async def generator() -> AsyncIterator[str]:
        yield "a"
        raise StreamClosedError("stream_closed", "another stream")

    async def handle(events: AsyncEvents[int]) -> object:
        if mistake == "hangs":
            await asyncio.sleep(60)
        if mistake == "is cancelled":
            raise asyncio.CancelledError
        if mistake == "yields":
            return generator()
        await events.write(f"{bucket}/answer", generator())
        return None

    settings = {"dead_letter_stream": f"{bucket}/failed", "max_attempts": 1}
    subscription = await subscribe(ursula, bucket, {"a": [1]}, **settings)
    timeout = timedelta(seconds=0.1) if mistake == "hangs" else None
    async with background(subscription.work(handle, timeout=timeout)):
        await finished(subscription)
    assert [event.message async for event in subscription.failed()] == [1]


async def test_a_replay_runs_the_handler_and_keeps_one_result(
    ursula: AsyncUrsula, bucket: str
) -> None:
    calls: asyncio.Queue[int] = asyncio.Queue()
    results = iter(range(3))

    async def handle(_: AsyncEvents[str]) -> int:
        calls.put_nowait(result := next(results))
        if result == 0:
            raise GiveUp("no")
        return result

    settings = {"dead_letter_stream": f"{bucket}/failed"}
    subscription = await subscribe(ursula, bucket, {"a": ["tea"]}, **settings)
    async with background(subscription.work(handle, output=f"{bucket}/out")):
        for expected in range(3):
            if expected:
                await subscription.retry(replay=True)
            assert await asyncio.wait_for(calls.get(), 30) == expected
            await finished(subscription)
    assert (await ursula.stream(f"{bucket}/out").last(9)).messages == [1]


def test_retry_later_asks_for_a_timedelta() -> None:
    with pytest.raises(TypeError, match="expected a timedelta"):
        RetryLater(30)  # type: ignore[arg-type]


async def test_a_handler_decides_what_follows_a_failure(
    ursula: AsyncUrsula, bucket: str, caplog: pytest.LogCaptureFixture
) -> None:
    pause = timedelta(seconds=0.2)
    decisions = [RetryLater(pause, counts=False), RetryLater(-pause), GiveUp("no")]
    calls, times = [], []

    async def handle(events: AsyncEvents[int]) -> None:
        calls.append((events.messages[0], events.attempt))
        times.append(time.monotonic())
        if decisions:
            raise decisions.pop(0) from ValueError("the model")

    settings = {"dead_letter_stream": f"{bucket}/failed"}
    subscription = await subscribe(ursula, bucket, {"a": [1, 2]}, **settings)
    async with background(subscription.work(handle)):
        await finished(subscription)
    assert calls == [(1, 1), (1, 1), (1, 2), (2, 1)]
    assert times[1] - times[0] > 0.19
    (failed,) = [event async for event in subscription.failed()]
    assert failed.message == 1
    assert failed.error.endswith("GiveUp: no: ValueError: the model")
    assert caplog.text.count("has failed\n") == 2


@pytest.mark.parametrize("moment", ["before", "beginning", "writing", "after", "returning"])
async def test_a_cancelled_job_leaves_nothing(
    url: str, ursula: AsyncUrsula, bucket: str, moment: str, caplog: pytest.LogCaptureFixture
) -> None:
    is_deleted = asyncio.Event()

    async def reach(now: str) -> None:
        if now == moment:
            async with httpx.AsyncClient(verify=False) as other:
                await other.delete(f"{url}/v1/stream/{bucket}/in/a")
            is_deleted.set()

    async def slow(request: httpx.Request, forward: Forward) -> httpx.Response:
        if "stream-replace" in request.headers:
            await reach("beginning")
            await asyncio.sleep(1.3 * is_deleted.is_set())
        return await forward(request)

    async def model() -> AsyncIterator[str]:
        yield "a"
        await reach("writing")
        await asyncio.sleep(60 * is_deleted.is_set())
        await reach("after")

    async def handle(events: AsyncEvents[int]) -> str:
        await reach("before")
        await reach("returning")
        if moment != "returning":
            await events.write(f"{bucket}/answer", model())
        return "done"

    subscription = await subscribe(ursula, bucket, {"a": [1]})
    stop = asyncio.Event()
    async with AsyncUrsula(url, transport=Proxy(slow)) as client:
        work = client.subscription(bucket).work(handle, output=f"{bucket}/out", stop=stop)
        async with background(work) as working:
            await is_deleted.wait()
            stop.set()
            await working
    assert await ursula.stream(f"{bucket}/answer").info() is None
    assert await ursula.stream(f"{bucket}/out").info() is None
    assert (info := await subscription.info())
    assert (info.last_error, [r for r in caplog.records if r.levelname == "ERROR"]) == (None, [])


async def test_a_job_is_cancelled_after_it_has_replaced_its_namesake_on_another_server(
    url: str, guarded_url: str, ursula: AsyncUrsula, bucket: str
) -> None:
    stop = asyncio.Event()

    async def model() -> AsyncIterator[str]:
        yield "a"
        async with httpx.AsyncClient(verify=False) as outsider:
            await outsider.delete(f"{url}/v1/stream/{bucket}/in/a")
        stop.set()
        await asyncio.sleep(20)

    async with AsyncUrsula(guarded_url, token="owner") as other:
        answer = other.stream(f"{bucket}/in/a")

        async def handle(events: AsyncEvents[int]) -> None:
            await events.write(answer, model())

        subscription = await subscribe(ursula, bucket, {"a": [1]})
        await subscription.work(handle, stop=stop)
        assert await answer.info() is None


async def test_a_handler_can_delete_its_own_stream(ursula: AsyncUrsula, bucket: str) -> None:
    stop = asyncio.Event()

    async def handle(events: AsyncEvents[int]) -> str:
        await ursula.stream(events.stream).delete()
        await events.write(f"{bucket}/answer", ["a"])
        stop.set()
        return "done"

    subscription = await subscribe(ursula, bucket, {"a": [1]})
    await asyncio.wait_for(subscription.work(handle, output=f"{bucket}/out", stop=stop), 60)
    assert await content(ursula.stream(f"{bucket}/answer")) == ["a"]
    assert await content(ursula.stream(f"{bucket}/out")) == ["done"]


async def test_a_message_that_python_cant_parse_fails_alone(
    url: str, ursula: AsyncUrsula, bucket: str
) -> None:
    seen: list[int] = []

    async def handle(events: AsyncEvents[int]) -> None:
        seen.extend(events.messages)

    settings = {"dead_letter_stream": f"{bucket}/failed", "max_attempts": 1}
    subscription = await subscribe(ursula, bucket, {"a": []}, **settings)
    async with httpx.AsyncClient(
        verify=False, headers={"content-type": "application/json"}
    ) as http:
        await http.post(f"{url}/v1/stream/{bucket}/in/a", content=f"[1,{'9' * 5000},2]")
    async with background(subscription.work(handle)):
        await finished(subscription)
    assert seen == [1, 2]
    assert ["unreadable_message" in event.error async for event in subscription.failed()] == [True]


async def test_concurrency_is_used_and_not_exceeded(ursula: AsyncUrsula, bucket: str) -> None:
    running: list[str] = []
    most = 0
    barrier = asyncio.Barrier(3)

    async def handle(events: AsyncEvents[int]) -> None:
        nonlocal most
        running.append(events.stream)
        await barrier.wait()
        await asyncio.sleep(0.05)
        most = max(most, len(running))
        running.remove(events.stream)

    subscription = await subscribe(ursula, bucket, {name: [1] for name in "abcdef"})
    async with background(subscription.work(handle, concurrency=3)):
        await finished(subscription)
    assert most == 3


async def test_a_lease_is_extended_and_a_late_worker_is_locked_out(
    url: str, ursula: AsyncUrsula, bucket: str
) -> None:
    is_cut_off = False
    cancelled = asyncio.Event()

    async def cut(request: httpx.Request, forward: Forward) -> httpx.Response:
        if is_cut_off and "/__ds/" in request.url.path:
            raise httpx.ConnectError("cut off")
        return await forward(request)

    async def slow(events: AsyncEvents[int]) -> None:
        try:
            async with events.writer(f"{bucket}/answer") as writer:
                await writer.write("old")
                await asyncio.sleep(60)
        except asyncio.CancelledError:
            cancelled.set()
            raise

    async def fast(events: AsyncEvents[int]) -> None:
        await events.write(f"{bucket}/answer", ["new", "answer"])

    subscription = await subscribe(ursula, bucket, {"a": [1]}, lease=SHORT)
    proxy = Proxy(cut)
    async with (
        AsyncUrsula(url, transport=proxy) as late,
        background(late.subscription(bucket).work(slow)),
    ):
        await eventually(lambda: sum(b'"done":false' in r.content for r in proxy.requests) > 1)
        is_cut_off = True
        async with background(subscription.work(fast)):
            await finished(subscription)
        is_cut_off = False
        await cancelled.wait()
    assert [part async for part in ursula.stream(f"{bucket}/answer").read()] == ["new", "answer"]


async def test_a_reader_stops_an_answer_and_a_closed_one_is_not_begun(
    ursula: AsyncUrsula, bucket: str
) -> None:
    starts = 0
    answer = ursula.stream(f"{bucket}/answer", content_type="text/plain")

    async def model() -> AsyncIterator[str]:
        nonlocal starts
        starts += 1
        yield "a"
        await asyncio.sleep(60)

    async def handle(events: AsyncEvents[int]) -> None:
        await events.write(answer, model())
        await events.write(answer, model())

    await answer.create()
    subscription = await subscribe(ursula, bucket, {"a": [1]})
    async with background(subscription.work(handle)):
        await eventually(lambda: starts and content(answer))
        await answer.close()
        await finished(subscription)
    assert (starts, await content(answer)) == (1, [b"a"])


@pytest.mark.parametrize("end", ["in time", "too late", "cancelled"])
async def test_a_worker_that_ends_gives_back_what_it_has_not_done(
    ursula: AsyncUrsula, bucket: str, end: str
) -> None:
    stop, begun = asyncio.Event(), asyncio.Event()
    done: list[int] = []

    async def slow(events: AsyncEvents[int]) -> None:
        await ursula.stream(events.stream).append(2)
        begun.set()
        await stop.wait()
        await asyncio.sleep(0.1 if end == "in time" else 60)
        done.extend(events.messages)

    async def fast(events: AsyncEvents[int]) -> None:
        done.extend(-message for message in events.messages)

    subscription = await subscribe(ursula, bucket, {"a": [1]}, lease=timedelta(minutes=10))
    grace = timedelta(seconds=30 if end == "in time" else 0.1)
    async with background(subscription.work(slow, stop=stop, grace=grace)) as working:
        await begun.wait()
        if end != "cancelled":
            stop.set()
            await working
    async with background(subscription.work(fast)):
        await finished(subscription)
    assert done == ([1, -2] if end == "in time" else [-1, -2])


async def test_a_handler_gets_the_snapshot_that_replaced_its_events(
    url: str, ursula: AsyncUrsula, bucket: str
) -> None:
    seen: list[object] = []

    async def handle(events: AsyncEvents[int]) -> None:
        seen.extend([events.snapshot.state] if events.snapshot else events.messages)

    subscription = await subscribe(ursula, bucket, {"a": [1, 2, 3]})
    publish_at_once(url, bucket, "a", 4, "two")
    async with background(subscription.work(handle)):
        await finished(subscription)
    assert seen == ["two", 3]


@pytest.mark.parametrize("is_in_bucket", [False, True])
async def test_only_webhooks_of_the_server_are_processed(
    url: str, ursula: AsyncUrsula, bucket: str, is_in_bucket: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def handle(events: AsyncEvents[int]) -> list[int]:
        assert events.stream == f"{bucket}/in/a"
        return events.messages

    async with webhook_receiver() as (hook, requests):
        await ursula.stream(f"{bucket}/in/a").create()
        if is_in_bucket:
            settings = {"type": "webhook", "pattern": "in/*", "webhook": {"url": hook}}
            async with httpx.AsyncClient() as http:
                await http.put(f"{url}/{bucket}/__ds/subscriptions/{bucket}", json=settings)
        else:
            await ursula.subscription(bucket).create(pattern=f"{bucket}/in/*", webhook=hook)
        await ursula.stream(f"{bucket}/in/a").append(1)
        body, headers = await asyncio.wait_for(requests.get(), 60)

    signature = headers["Webhook-Signature"]
    for other_body, other_signature in [
        (json.dumps(json.loads(body)).encode(), signature),
        (body, ""),
        (body, signature.replace("kid=", "kid=x")),
        (body, signature.replace("t=", "t=0", 1)),
    ]:
        with pytest.raises(InvalidSignatureError):
            await ursula.webhook(
                other_body, {"webhook-signature": other_signature}, subscription=bucket
            )
    own, other = (bucket, None) if is_in_bucket else (None, bucket)
    with pytest.raises(UrsulaError, match="wrong_subscription"):
        await ursula.webhook(body, headers, subscription=bucket, bucket=other)
    assert (await ursula.webhook(body, headers, subscription=bucket, bucket=own)).bucket == own
    with pytest.raises(UrsulaError, match="wrong_subscription"):
        await ursula.webhook(body, headers, subscription=lambda name: name != bucket, bucket=own)

    async def refuses(_: str) -> bool:
        return False

    unusable: list[Any] = [None, "", True, refuses]
    for given in unusable:
        with pytest.raises(TypeError, match="subscription"):
            await ursula.webhook(body, headers, subscription=given, bucket=own)
    wake = await ursula.webhook(body, headers, subscription=lambda name: name == bucket, bucket=own)
    assert (wake.subscription, wake.streams) == (bucket, [f"{bucket}/in/a"])
    await wake.process(handle, output=f"{bucket}/out")
    assert await content(ursula.stream(f"{bucket}/out")) == [1]
    monkeypatch.setattr("time.time", lambda: int(signature[2:12]) + 300)
    with pytest.raises(InvalidSignatureError, match="too old"):
        await ursula.webhook(body, headers, subscription=bucket, bucket=own)
