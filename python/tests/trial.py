"""Writes, reads and answers until its input ends, and then checks everything.

`tests/python/trial_test.ts` runs it with the URLs of three nodes, and causes faults meanwhile.
"""

import asyncio
import itertools
import sys
import threading
import time
from collections.abc import AsyncIterator, Iterator
from datetime import timedelta

from ursula import AsyncEvents, AsyncUrsula, Events, StreamReplacedError, Ursula

URLS = sys.argv[1:]
# On a busy machine, faults can follow each other for longer than the default.
PATIENCE = timedelta(minutes=3)
PACE = 0.03
ANSWER = [f"{n} " for n in range(20)]

# Each client begins with another node.
clients = [AsyncUrsula(URLS[n:] + URLS[:n], retry_for=PATIENCE) for n in range(3)]
plain = Ursula(URLS[::-1], retry_for=PATIENCE)
is_over = threading.Event()
is_checked = threading.Event()


async def count_up(name: str, client: AsyncUrsula, *, with_snapshots: bool) -> int:
    stream = client.stream(name)
    count = 0
    while not is_over.is_set():
        group = range(count, count + 1 + count % 3)
        offsets = await asyncio.gather(*map(stream.append, group))
        count = group.stop
        if with_snapshots and count % 5 == 0:
            await stream.publish_snapshot(count, offsets[-1])
        await asyncio.sleep(PACE)
    await stream.close()
    return count


def count_up_in_text(name: str) -> str:
    written: list[str] = []

    def model() -> Iterator[str]:
        while not is_over.is_set():
            written.append(f"{len(written)}é ")
            yield written[-1]
            time.sleep(PACE)

    plain.stream(name).extend(model())
    plain.stream(name).close()
    return "".join(written)


async def read_counts(name: str, client: AsyncUrsula) -> int:
    expected = 0

    def on_snapshot(count: int) -> None:
        nonlocal expected
        assert count > expected, f"{name} has a snapshot of {count} after {expected}"
        expected = count

    async for count in client.stream(name).read(on_snapshot=on_snapshot):
        assert count == expected, f"{name} has {count} instead of {expected}"
        expected += 1
    return expected


async def try_counts(name: str, n: int, *, with_snapshots: bool = False) -> int:
    written, read = await asyncio.gather(
        count_up(name, clients[n], with_snapshots=with_snapshots),
        read_counts(name, clients[n - 1]),
    )
    assert written == read == await read_counts(name, clients[n - 2]), name
    return written


async def try_text(name: str) -> int:
    written, read = await asyncio.gather(
        asyncio.to_thread(count_up_in_text, name),
        asyncio.to_thread(lambda: b"".join(plain.stream(name).read())),
    )
    assert written == read.decode(), name
    return len(written.split())


async def try_output(name: str, n: int) -> int:
    written = await try_counts(name, n)
    copy = clients[n].stream(f"copies/{name}")
    await copy.create()
    async for count in copy.read():
        if count == written - 1:
            break
    await copy.close()
    assert await read_counts(copy.name, clients[n]) == written, copy.name
    return written


async def try_answers(client: AsyncUrsula) -> int:
    for number in itertools.count():
        if is_over.is_set():
            break
        question, answer = (client.stream(f"{name}/{number}") for name in ("asked", "answers"))
        await answer.create()
        await question.create()
        await question.append("?")
        while True:
            try:
                assert [part async for part in answer.read()] == ANSWER, answer.name
                break
            except StreamReplacedError:
                continue
    return number


async def answer(events: AsyncEvents[str]) -> None:
    async def model() -> AsyncIterator[str]:
        for part in ANSWER:
            yield part
            await asyncio.sleep(PACE)

    await events.write(events.stream.replace("asked", "answers"), model())


async def copy(events: AsyncEvents[int]) -> list[int]:
    return events.messages


def copy_in_thread(events: Events[int]) -> list[int]:
    return events.messages


def output(name: str) -> str:
    return f"copies/{name}"


async def main() -> None:
    first = clients[0]
    lease = timedelta(seconds=2)
    await first.subscription("copier").create(pattern="jobs/*", wake_stream="wakes/a", lease=lease)
    await first.subscription("bot").create(pattern="asked/*", wake_stream="wakes/b", lease=lease)
    for name in ("jobs/0", "jobs/1", "counts/2"):
        await first.stream(name).create()
    await first.stream("counts/text", content_type="text/plain").create()
    stop = asyncio.Event()
    copier = plain.subscription("copier")
    try:
        async with asyncio.TaskGroup() as group:
            for work in [
                clients[1].subscription("copier").work(copy, output=output, stop=stop),
                asyncio.to_thread(copier.work, copy_in_thread, output=output, stop=is_checked),
                *(client.subscription("bot").work(answer, stop=stop) for client in clients[1:]),
            ]:
                group.create_task(work)
            print("begun")
            *counts, answers = await asyncio.gather(
                try_output("jobs/0", 0),
                try_output("jobs/1", 1),
                try_counts("counts/2", 2, with_snapshots=True),
                try_text("counts/text"),
                try_answers(first),
            )
            stop.set()
            is_checked.set()
    finally:
        is_checked.set()
    print(f"{sum(counts)} messages, {answers} answers")


def wait_for_end_of_input() -> None:
    sys.stdin.read()
    is_over.set()


threading.Thread(target=wait_for_end_of_input, daemon=True).start()
asyncio.run(main())
