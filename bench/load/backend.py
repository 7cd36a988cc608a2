"""Writes the answers of `backend.ts` from Python, each from its own task or thread.

It prints the names of the streams. Then each line of input has a number of seconds and whether they
are measured, and the reply is the number of tokens.
"""

import asyncio
import json
import sys
import time
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor

import redis
import redis.asyncio

from ursula import AsyncUrsula, Ursula

PLAN = json.loads(sys.argv[1])
URL = f"http://127.0.0.1:{PLAN['port']}"
NAMES = [f"bench/{time.time_ns()}-{n}" for n in range(PLAN["streams"])]
IS_REDIS = PLAN["client"] == "redis"

ursula, async_ursula = Ursula(URL), AsyncUrsula(URL)
peer = redis.Redis(host="127.0.0.1", port=PLAN["port"], max_connections=len(NAMES))
async_peer = redis.asyncio.Redis(host="127.0.0.1", port=PLAN["port"], max_connections=len(NAMES))


class Round:
    def __init__(self, seconds: float, is_measured: bool) -> None:
        self.tokens = round(seconds * PLAN["perSecond"])
        self._is_measured = is_measured
        self._start = time.monotonic()

    def write(self, stream: int) -> None:
        def model() -> Iterator[object]:
            for pause in self._pauses(stream):
                time.sleep(pause)
                yield self._token()

        if IS_REDIS:
            for token in model():
                peer.xadd(NAMES[stream], {"d": json.dumps(token, separators=(",", ":"))})
        else:
            ursula.stream(NAMES[stream]).extend(model())

    async def write_async(self, stream: int) -> None:
        async def model() -> AsyncIterator[object]:
            for pause in self._pauses(stream):
                await asyncio.sleep(pause)
                yield self._token()

        if IS_REDIS:
            async for token in model():
                text = json.dumps(token, separators=(",", ":"))
                await async_peer.xadd(NAMES[stream], {"d": text})
        else:
            await async_ursula.stream(NAMES[stream]).extend(model())

    async def write_all_async(self) -> None:
        await asyncio.gather(*map(self.write_async, range(len(NAMES))))

    def _pauses(self, stream: int) -> Iterator[float]:
        """Spreads the tokens evenly over streams and time."""
        for n in range(self.tokens):
            due = self._start + (n + stream / len(NAMES)) / PLAN["perSecond"]
            yield max(due - time.monotonic(), 0)

    def _token(self) -> object:
        written = time.time_ns() // 1000 if self._is_measured else 0
        return {"type": "text-delta", "id": "0", "delta": " t", "t": written}


def main() -> None:
    for name in () if IS_REDIS else NAMES:
        ursula.stream(name).create()
    print(json.dumps(NAMES), flush=True)
    with asyncio.Runner() as runner, ThreadPoolExecutor(len(NAMES)) as threads:
        for line in sys.stdin:
            current = Round(*json.loads(line))
            if PLAN["python"] == "asyncio":
                runner.run(current.write_all_async())
            else:
                list(threads.map(current.write, range(len(NAMES))))
            print(current.tokens * len(NAMES), flush=True)


main()
