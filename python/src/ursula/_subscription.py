"""A subscription, for asyncio."""

import os
import socket
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Literal, TypedDict, Unpack

from ._author import writing
from ._connection import Connection
from ._content import JSON_HEADERS, milliseconds, to_json, to_seconds, to_since
from ._dead_letters import DeadLetters, FailedEvent, Retried
from ._errors import UrsulaError, ignoring
from ._http import Response
from ._output import Resolve
from ._paths import subscription_path
from ._processor import (
    AsyncEventHandler,
    AsyncHandler,
    BatchProcessor,
    EventProcessor,
    OnSnapshot,
    Processor,
)
from ._responses import json_of
from ._routine import ProcessOptions, routine_of
from ._stream import check_names
from ._tasks import Flag
from ._wake_stream import create_wake_stream, is_picked, pick_wake_stream
from ._watch import read_settings
from ._worker import Stop, Worker

WEBHOOKS_DEFAULT = 10
WORKERS_DEFAULT = 1000
DEFAULTS = {
    "lease_ttl_ms": 30_000,
    "concurrency": None,
    "dead_letter_stream": None,
    "max_attempts": None,
}
GRACE = timedelta(seconds=8)
"""Docker ends a process 10 seconds after it has told it to stop."""


class SubscriptionSettings(TypedDict, total=False):
    """The settings of a subscription that can change. In `update()`, None removes one."""

    webhook: str
    """Where to send a request when there are new events."""
    lease: timedelta
    """How long a worker can be silent before another one gets its events, by default 30 seconds."""
    concurrency: int | None
    """How many streams are processed at a time, by default 1,000 by workers or 10 by webhooks."""
    dead_letter_stream: str | None
    """Where to note events that are given up. Without it, they are tried for ever."""
    max_attempts: int | None
    """How often an event can fail before it is given up, by default 5."""


class SubscribeOptions(SubscriptionSettings, total=False):
    """All settings of a subscription."""

    pattern: str | None
    """Matches names of streams: `*` stands for one segment, and `**` for any number."""
    streams: Sequence[str] | None
    """The names of more streams."""
    wake_stream: str | None
    """Tells workers of new events, unless there is a `webhook`. Created if necessary. By default,
    the one that the subscription has, or `_wakes/NAME` with a limit on its size."""
    since: datetime | timedelta | Literal["beginning"] | None
    """Include events that the streams already have. `beginning` starts with each stream's snapshot,
    whereas a time only includes the messages that still exist."""


@dataclass(frozen=True, kw_only=True)
class SubscriptionInfo:
    """The backlog (consumer lag) and failures of a subscription."""

    waiting: int
    """The number of streams with unprocessed events, including streams in progress."""
    running: int
    """Streams that workers are processing."""
    failing: int
    """Streams whose next event has failed, and is being retried."""
    given_up: int
    """Open dead letters, excluding those whose retry is queued or running."""
    lost: int = 0
    """How many unprocessed messages retention or expiry has deleted. May be an estimate."""
    last_error: str | None


class AsyncSubscription:
    """Wakes workers when streams have new events. `AsyncUrsula.subscription()` returns one."""

    def __init__(self, connection: Connection, resolve: Resolve, name: str) -> None:
        self.name = name
        self._connection = connection
        self._resolve = resolve
        self._path = subscription_path(name)
        self._letters = DeadLetters(connection, resolve, self._path)

    async def create(self, **options: Unpack[SubscribeOptions]) -> bool:
        """Creates the subscription. Returns False if it already exists with the same settings.

        Raises:
            UrsulaError: `SUBSCRIPTION_ALREADY_EXISTS` if it has other settings.
        """
        fields = await self._prepare(options)
        try:
            return await self._put(fields)
        except UrsulaError as error:
            if options.get("concurrency") or error.code != "SUBSCRIPTION_ALREADY_EXISTS":
                raise
            # Any concurrency will do: an operator may have changed it.
            with writing():
                concurrency = (await self._get()).get("concurrency")
            if concurrency == fields["concurrency"]:
                raise
        return await self._put(fields | {"concurrency": concurrency})

    async def create_or_update(self, **options: Unpack[SubscribeOptions]) -> bool:
        """Like `create()`, but changes a subscription that has other settings.

        Omitted settings are reset to their defaults. `streams` are added, but none are removed.

        Raises:
            UrsulaError: `SUBSCRIPTION_ALREADY_EXISTS` if it has another `pattern` or `wake_stream`.
        """
        fields = await self._prepare(options)
        try:
            if await self._put(fields):
                return True
        except UrsulaError as error:
            if error.code != "SUBSCRIPTION_ALREADY_EXISTS":
                raise
            await self._change_to(fields)
        # A PUT also succeeds if some of its streams have been removed since.
        if fields.get("streams"):
            await self._send("POST", {"streams": fields["streams"]}, "/streams")
        return False

    async def _change_to(self, fields: dict[str, object]) -> None:
        with writing():
            known = await self._get()
        for name in ("type", "pattern", "wake_stream"):
            if _normalized(fields.get(name)) != _normalized(known.get(name)):
                problem = f"the {name} of {self.name} is {known.get(name)}, and can't change"
                advice = "use another name, and only delete this one when its jobs are done"
                raise UrsulaError("SUBSCRIPTION_ALREADY_EXISTS", f"{problem}: {advice}", status=409)
        changes = {name: fields.get(name, default) for name, default in DEFAULTS.items()}
        if "webhook" in fields:
            changes["webhook"] = fields["webhook"]
        await self._send("PATCH", changes)

    async def update(self, **settings: Unpack[SubscriptionSettings]) -> None:
        """Changes only the given settings. No events are lost."""
        check_names(settings, SubscriptionSettings)
        fields = _fields_for(settings)
        await self._create_streams(settings.get("dead_letter_stream"))
        await self._send("PATCH", fields)

    async def info(self) -> SubscriptionInfo | None:
        """Returns the subscription's backlog and failures, or None if it doesn't exist."""
        with ignoring("SUBSCRIPTION_NOT_FOUND"):
            found = await self._get()
            return SubscriptionInfo(
                waiting=found["streams_pending"],
                running=found["workers"],
                failing=found["streams_failing"],
                given_up=found["given_up"],
                lost=found["messages_lost"],
                last_error=found.get("last_error"),
            )
        return None

    async def failed(self, *, start: str | None = None) -> AsyncIterator[FailedEvent]:
        """Yields the dead-letter queue, oldest first, including resolved dead letters."""
        async for event in self._letters.read(await self._get(), start):
            yield event

    async def retry(self, *, start: str | None = None, replay: bool = False) -> Retried:
        """Gives each open dead letter one more attempt. Success resolves it.

        Args:
            replay: Also run the events of resolved dead letters.
        """
        return await self._letters.change("retry", {"replay": True} if replay else {}, start)

    async def retry_one(self, id: str) -> bool:
        """Gives one dead letter another attempt.

        Returns False if it isn't open, or if its retry is already waiting or running.
        """
        return (await self._letters.change("retry-one", {"id": id})).events > 0

    async def discard(self, id: str) -> bool:
        """Resolves a dead letter without running its event. Returns False if it isn't open.

        Raises:
            UrsulaError: `ALREADY_CLAIMED` while a worker has the event.
        """
        return (await self._letters.change("discard", {"id": id})).events > 0

    async def delete(self) -> None:
        """Deletes the subscription, if it exists, and its open jobs."""
        wake_stream = await self._known_wake_stream()
        await self._connection.send("DELETE", self._path)
        if wake_stream and is_picked(self.name, wake_stream):
            with ignoring("forbidden"):
                await self._resolve(wake_stream).delete()

    async def consume[T](
        self,
        handler: AsyncEventHandler[T],
        *,
        on_snapshot: OnSnapshot | None = None,
        stop: Stop | None = None,
        grace: timedelta = GRACE,
        name: str | None = None,
        **options: Unpack[ProcessOptions],
    ) -> None:
        """Calls a handler with each new event, with at-least-once delivery.

        Each event goes to one worker, and workers reconnect after any outage. If the handler raises
        an exception, it is logged, and the event is retried later. If you cancel this call, running
        handlers are cancelled, and other workers get their events. Finished events aren't
        redelivered in either case. After a crash, about the last second of events is redelivered.

        Args:
            on_snapshot: Called with the state and the name of the stream if a snapshot has replaced
                unprocessed events, as in a replay from the beginning. Without it, `events_lost` is
                logged. If it raises, the stream waits for the next call, without a dead letter.
                It never comes again after a later event. With it, `events_lost` is logged if such
                a replay finds a stream whose first messages are deleted without a snapshot.
            stop: An `asyncio.Event` for graceful shutdown. Set it to stop taking new events, and
                return when running handlers have ended.
            grace: How long running handlers can continue after `stop` before they are cancelled.
            name: The worker name that operators see, by default its host and process.
        """
        await self._run(EventProcessor(handler, on_snapshot), stop, grace, name, options)

    async def work[T](
        self,
        handler: AsyncHandler[T],
        *,
        batch_size: int | None = None,
        stop: Stop | None = None,
        grace: timedelta = GRACE,
        name: str | None = None,
        **options: Unpack[ProcessOptions],
    ) -> None:
        """Like `consume()`, but passes batches. A failed batch is retried one event at a time.

        Args:
            batch_size: The maximum number of events in a call. By default, up to 4 MiB of JSON, or
                one append of a byte stream.
        """
        await self._run(BatchProcessor(handler, batch_size), stop, grace, name, options)

    async def _run(
        self,
        processor: Processor,
        stop: Stop | None,
        grace: timedelta,
        name: str | None,
        options: ProcessOptions,
    ) -> None:
        routine = routine_of(processor, options, self._resolve)
        name = name or f"{socket.gethostname()}:{os.getpid()}"
        worker = Worker(self._connection, self.name, name, routine, stop or Flag())
        await worker.run(to_seconds(grace))

    async def _prepare(self, options: SubscribeOptions) -> dict[str, object]:
        """Creates the streams that a subscription needs, and returns it as the server takes it."""
        check_names(options, SubscribeOptions)
        fields = {name: value for name, value in _fields_for(options).items() if value is not None}
        if isinstance(since := options.get("since"), datetime | timedelta):
            fields["since"] = to_since(since)
        await self._create_streams(options.get("wake_stream"), options.get("dead_letter_stream"))
        if "webhook" in fields:
            return {"type": "webhook", "concurrency": WEBHOOKS_DEFAULT} | fields
        # Without any streams, the server refuses the subscription.
        pattern = options.get("pattern") or next(iter(options.get("streams") or ()), None)
        if pattern and not options.get("wake_stream"):
            fields["wake_stream"] = await self._default_wake_stream(pattern)
        return {"type": "pull-wake", "concurrency": WORKERS_DEFAULT} | fields

    async def _default_wake_stream(self, pattern: str) -> str:
        if known := await self._known_wake_stream():
            with ignoring("forbidden"):
                await create_wake_stream(self._resolve, known)
            return known
        return await pick_wake_stream(self._resolve, self.name, pattern)

    async def _known_wake_stream(self) -> str | None:
        try:
            with writing():
                return (await read_settings(self._connection, self._path)).get("wake_stream")
        except UrsulaError as error:
            if error.status not in (403, 404):
                raise
        return None

    async def _get(self) -> Any:
        return json_of(await self._connection.send("GET", self._path), "type")

    async def _put(self, fields: dict[str, object]) -> bool:
        given = {name: value for name, value in fields.items() if value is not None}
        return (await self._send("PUT", given)).status_code == 201

    async def _send(self, method: str, fields: object, path: str = "") -> Response:
        return await self._connection.send(
            method, self._path + path, headers=JSON_HEADERS, body=to_json(fields)
        )

    async def _create_streams(self, *names: str | None) -> None:
        for name in filter(None, names):
            # It may exist with other settings.
            with ignoring("stream_exists"):
                await self._resolve(name).create()


def _fields_for(settings: SubscriptionSettings) -> dict[str, object]:
    fields: dict[str, object] = dict(settings)
    for name in ("concurrency", "max_attempts"):
        count = fields.get(name)
        if count is not None and not (type(count) is int and count >= 1):
            raise ValueError(f"{name} must be a whole number from 1, but is {count!r}")
    if url := fields.pop("webhook", None):
        fields["webhook"] = {"url": url}
    if fields.pop("lease", None) is not None:
        fields["lease_ttl_ms"] = milliseconds(settings["lease"])
    return fields


def _normalized(path: object) -> str:
    """The server drops slashes at the ends of a path, and the name of the default bucket."""
    return str(path or "").strip("/").removeprefix("_default/")
