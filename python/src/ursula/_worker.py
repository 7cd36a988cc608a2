"""Claims the events of a subscription whenever it has some."""

import dataclasses
import math
import random
import time
from asyncio import Future
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Protocol

from ._connection import Connection, in_worker
from ._content import JSON_HEADERS, to_json
from ._errors import UrsulaError, has_waited_for_token
from ._exits import HandlerExitError, exit_in
from ._isolation import ALONE_MAX, POLL, isolation
from ._job import EventFailedError
from ._lease import Lease
from ._lease_run import process
from ._paths import subscription_path
from ._reports import log
from ._responses import json_of
from ._routine import Routine
from ._tasks import Flag, Semaphore, cancel_all, race, sleep, spawn, wait_any
from ._watch import SubscriptionWatch

# All times are in seconds.
CLAIM_SILENCE = 15.0
"""Another request could get other events, and those of a late response would wait for its lease."""
PAUSE_MAX = 2.0
REST = 0.012
"""How long a worker lets others be faster if it often asks in vain. Doubles each time."""
MISSES_MAX = 5


class Stop(Protocol):
    """The event with which a program shuts its worker down."""

    def is_set(self) -> bool: ...
    async def wait(self) -> object: ...


class Worker:
    """One call of `consume()` or `work()`."""

    def __init__(
        self, connection: Connection, subscription: str, name: str, routine: Routine, stop: Stop
    ) -> None:
        self._connection = connection
        self._subscription = subscription
        self._path = path = subscription_path(subscription)
        self._name = name
        self._routine = dataclasses.replace(routine, is_stopping=self._is_stopping)
        self._stop = stop
        self._wake = Flag()
        self._watch = SubscriptionWatch(connection, path, routine.resolve, self._wake.set)
        self._jobs: set[Future[None]] = set()
        self._error: BaseException | None = None
        self._has_failed = Flag()

    async def run(self, grace: float) -> None:
        await race(self._work(), self._end_after(grace))
        if self._error is not None:
            raise exit_in(self._error)

    def _is_stopping(self) -> bool:
        return self._stop.is_set() or self._has_failed.is_set()

    @contextmanager
    def _stopping_on_error(self) -> Iterator[None]:
        """An error ends the worker like a stop, so that running handlers can finish."""
        try:
            yield
        except Exception as error:
            self._fail(error)

    def _fail(self, error: BaseException) -> None:
        if self._error is None:
            self._error = error
        self._has_failed.set()

    async def _end_after(self, grace: float) -> None:
        await race(self._stop.wait(), self._has_failed.wait())
        self._wake.set()
        if isinstance(self._error, HandlerExitError):
            # A long job would be cut off by each attempt of the event that exits.
            await race(self._stop.wait(), sleep(ALONE_MAX))
        await sleep(grace)

    async def _work(self) -> None:
        await self._watch.connect()
        in_worker.set(True)
        # Without this setting, only one worker at a time gets events.
        places = self._routine.concurrency if self._watch.known.get("concurrency") else 1
        listening = spawn(self._listen())
        try:
            with self._stopping_on_error():
                await self._dispatch(Semaphore(places))
            listening.cancel()
            while self._jobs:
                await wait_any([next(iter(self._jobs))])
        finally:
            await cancel_all([listening, *self._jobs])

    async def _listen(self) -> None:
        with self._stopping_on_error():
            await self._watch.run()

    async def _dispatch(self, places: Semaphore) -> None:
        misses = 0
        while await self._is_due(places):
            if lease := await self._claim():
                misses = max(misses - 1, 0)
                self._jobs.add(job := spawn(self._process(lease)))
                job.add_done_callback(lambda job: self._on_job_end(job, places))
                continue
            places.release()
            if misses:
                await sleep(REST * 2**misses * random.uniform(0.5, 1))
            misses = min(misses + 1, MISSES_MAX)

    async def _is_due(self, places: Semaphore) -> bool:
        await places.acquire()
        await self._wake.wait()
        # Other processes can take the events meanwhile.
        while isolation.is_reserved and not self._is_stopping():
            await sleep(POLL)
        self._wake.clear()
        return not self._is_stopping()

    async def _claim(self) -> Lease | None:
        began = time.monotonic()
        try:
            response = await self._connection.send(
                "POST",
                f"{self._path}/claim",
                headers=JSON_HEADERS,
                body=to_json({"worker": self._name}),
                silence=CLAIM_SILENCE,
                retry_for=math.inf,
            )
        except UrsulaError as error:
            if error.code == "SUBSCRIPTION_NOT_FOUND":
                self._watch.note_deletion()
            elif error.code not in ("ALREADY_CLAIMED", "NO_PENDING_WORK"):
                raise
            return None
        claim = json_of(response, "token", "generation", "wake_id", "streams")
        if claim.get("more_streams"):
            self._wake.set()
        subscription, path = ("", self._subscription), f"{self._path}/ack"
        return Lease(self._connection, subscription, path, claim["token"], claim, began)

    def _on_job_end(self, job: Future[None], places: Semaphore) -> None:
        self._jobs.remove(job)
        if not job.cancelled() and (error := job.exception()) is not None:
            self._fail(error)
        places.release()
        self._wake.set()

    async def _process(self, lease: Lease) -> None:
        try:
            await process(lease, self._routine)
        except EventFailedError as failure:
            if failure.is_fatal:
                raise failure.error from None
            log.error("%s", failure, exc_info=failure.error)
        except UrsulaError as error:
            if lease.is_orphaned:
                # The next claim shows whether the subscription exists again.
                return
            if error.code == "FENCED":
                log.warning("a lease of %s has ended, so its events may come again", self._path)
            elif error.is_transient:
                await self._pause_after(error)
            else:
                raise
        except Exception as error:
            if not has_waited_for_token(error):
                raise
            await self._pause_after(error)

    async def _pause_after(self, outage: Exception) -> None:
        log.warning("events of %s will come again after %s", self._path, outage)
        await sleep(random.random() * PAUSE_MAX)
