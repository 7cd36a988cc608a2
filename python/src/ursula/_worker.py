"""Claims the events of a subscription whenever it has some."""

import asyncio
import dataclasses
import math
import random
import time

from ._connection import Connection, in_worker, json_of
from ._content import JSON_HEADERS, to_json
from ._errors import UrsulaError, ignoring
from ._job import EventFailedError, Routine, log, process
from ._lease import Lease
from ._tasks import race

# All times are in seconds.
CLAIM_SILENCE = 15.0
"""Another request could get other events, and those of a late response would wait for its lease."""
PAUSE_MAX = 2.0
REST = 0.012
"""How long a worker lets others be faster if it often asks in vain. Doubles each time."""
MISSES_MAX = 5
FORGOTTEN = ("offset_beyond_tail", "offset_not_boundary", "incarnation_mismatch")
"""The wake stream has lost messages, or is a new one."""


class Worker:
    """One call of `work()`."""

    def __init__(
        self, connection: Connection, path: str, name: str, routine: Routine, stop: asyncio.Event
    ) -> None:
        self._connection = connection
        self._path = path
        self._name = name
        self._routine = dataclasses.replace(routine, is_stopping=stop.is_set)
        self._stop = stop
        self._wake = asyncio.Event()

    async def run(self, grace: float) -> None:
        await race(self._work(), self._end_after(grace))

    async def _end_after(self, grace: float) -> None:
        await self._stop.wait()
        await asyncio.sleep(grace)

    async def _work(self) -> None:
        settings = json_of(await self._connection.send("GET", self._path), "type")
        in_worker.set(True)
        if not settings.get("wake_stream"):
            raise ValueError("this subscription has a webhook: use webhook() instead of work()")
        # Without this setting, only one worker at a time gets events.
        places = self._routine.concurrency if settings.get("concurrency") else 1
        await race(self._dispatch(asyncio.Semaphore(places)), self._listen(settings["wake_stream"]))

    async def _listen(self, name: str) -> None:
        stream = self._routine.resolve(name)
        while True:
            try:
                # The first batch comes at once, for the events that are already waiting.
                async for _ in stream.batches(start="now"):
                    self._wake.set()
                raise UrsulaError("stream_closed", f"the wake stream {name} is closed")
            except UrsulaError as error:
                if not error.is_transient and error.code not in FORGOTTEN:
                    raise
            await asyncio.sleep(random.random() * PAUSE_MAX)

    async def _dispatch(self, places: asyncio.Semaphore) -> None:
        """Ends after a stop, when the last job has."""
        misses = 0
        try:
            async with asyncio.TaskGroup() as jobs:
                while await self._is_due(places):
                    if lease := await self._claim():
                        misses = max(misses - 1, 0)
                        jobs.create_task(self._process(lease, places))
                        continue
                    places.release()
                    if misses:
                        await asyncio.sleep(REST * 2**misses * random.uniform(0.5, 1))
                    misses = min(misses + 1, MISSES_MAX)
            return
        except BaseExceptionGroup as errors:
            first = errors.exceptions[0]
        raise first

    async def _is_due(self, places: asyncio.Semaphore) -> bool:
        await places.acquire()
        if not self._wake.is_set():
            await race(self._wake.wait(), self._stop.wait())
        self._wake.clear()
        return not self._stop.is_set()

    async def _claim(self) -> Lease | None:
        began = time.monotonic()
        with ignoring("ALREADY_CLAIMED", "NO_PENDING_WORK"):
            response = await self._connection.send(
                "POST",
                f"{self._path}/claim",
                headers=JSON_HEADERS,
                body=to_json({"worker": self._name}),
                silence=CLAIM_SILENCE,
                retry_for=math.inf,
            )
            claim = json_of(response, "token", "generation", "wake_id", "streams")
            if claim.get("more_streams"):
                self._wake.set()
            return Lease(self._connection, f"{self._path}/ack", claim["token"], claim, began)
        return None

    async def _process(self, lease: Lease, places: asyncio.Semaphore) -> None:
        try:
            await process(lease, self._routine)
        except EventFailedError as failure:
            log.error("%s", failure, exc_info=failure.error)
        except UrsulaError as error:
            if error.code == "FENCED":
                log.warning("a lease of %s has ended, so its events may come again", self._path)
            elif error.is_transient:
                log.warning("events of %s will come again after %s", self._path, error)
                await asyncio.sleep(random.random() * PAUSE_MAX)
            else:
                raise
        places.release()
        self._wake.set()
