"""One worker's exclusive claim on some events."""

import time
from dataclasses import dataclass
from typing import Any

from ._connection import SILENCE, Connection
from ._content import JSON_HEADERS, to_json
from ._errors import UrsulaError
from ._lineage import Lineage
from ._responses import json_of
from ._tasks import Semaphore, sleep

RETRY_MIN = 30.0
"""Even a short lease may still exist while the server doesn't respond, because it is busy."""
WEBHOOK_HEARTBEAT_MAX = 3.0
"""If a webhook's request is cut off, the server only waits 12 s for a heartbeat."""
ACK_INTERVAL = 0.5
ACK_CALLS = 100
"""Finished events are acknowledged after so many seconds or calls. One request can be in flight,
so a crash repeats twice as much at most."""


@dataclass(frozen=True, kw_only=True)
class Pending:
    """A stream with new events."""

    path: str
    """Its name within the subscription."""
    start: str
    end: str
    incarnation: str
    lineage: Lineage
    recovery: str | None
    """The id of the recovery that `end` is from, if the stream is older than that."""
    attempt: int | None
    """None if the subscription has no `concurrency`, so that events can't fail one by one."""
    lost_leases: int
    """How often the first event has lost its worker."""
    is_retry: bool
    """Whether these events were given up before."""
    is_replay: bool
    """Whether they must run although they may have succeeded since."""
    last_error: str | None
    """Why the last attempt has failed, even if it didn't count."""
    has_loss: bool
    """Whether retention has deleted events since the last acknowledgement."""
    lacks_beginning: bool
    """Whether a replay begins here, although the stream had earlier messages."""

    @property
    def has_failed(self) -> bool:
        return (self.attempt or 1) > 1

    @property
    def must_announce(self) -> bool:
        """Whether the server only counts this attempt once it hears that it has begun."""
        return self.is_retry or self.has_failed or self.lost_leases > 0


class Lease:
    """What a claim or a webhook has granted.

    Attributes:
        subscription: Its bucket, which can be empty, and its name.
        duration: In seconds.
        offsets: How far each stream is processed. Every acknowledgement tells the server.
        claimed: When the worker has asked for it. None for a webhook.
        failure: The report on the event that has failed.
        is_lost: Whether extending it has failed.
        is_orphaned: Whether the server has said that its subscription is deleted.
    """

    def __init__(
        self,
        connection: Connection,
        subscription: tuple[str, str],
        path: str,
        token: str,
        body: Any,
        claimed: float | None,
    ) -> None:
        self.subscription = subscription
        self.path = path
        self.generation: int = body["generation"]
        self.offsets: dict[str, str] = {}
        self.claimed = claimed
        self.failure: dict[str, object] | None = None
        self.is_lost = False
        self.is_orphaned = False
        self.streams = [
            Pending(
                path=stream["path"],
                start=stream["acked_offset"],
                end=stream["tail_offset"],
                incarnation=stream["incarnation"],
                lineage=stream.get("lineage") or (),
                recovery=stream.get("recovery"),
                attempt=stream.get("attempt"),
                lost_leases=stream.get("lost_leases", 0),
                is_retry=stream.get("retry", False),
                is_replay=stream.get("replay", False),
                last_error=stream.get("last_error"),
                has_loss=bool(stream.get("lost_bytes")),
                lacks_beginning=stream.get("lacks_beginning", False),
            )
            for stream in body["streams"]
            if stream["has_pending"]
        ]
        self._connection = connection
        self._token = token
        self._wake_id = body["wake_id"]
        self.duration: float = body.get("lease_ttl_ms", 1000) / 1000
        self._extended = time.monotonic() if claimed is None else claimed
        self._extending = Semaphore(1)
        self._finished_calls = 0

    @property
    def is_abandoned(self) -> bool:
        """Whether it has sent no heartbeat for much longer than it would wait for a response."""
        return time.monotonic() - self._extended > 2 * max(self.duration, RETRY_MIN)

    @property
    def needs_ack(self) -> bool:
        is_due = time.monotonic() - self._extended >= ACK_INTERVAL
        return self._finished_calls >= (1 if is_due else ACK_CALLS)

    def note_progress(self) -> None:
        """A call of the handler has finished, and `offsets` has its end."""
        self._finished_calls += 1

    async def ack_finished(self) -> None:
        """Returns when the server knows of all finished calls."""
        async with self._extending:
            if self._finished_calls or self.is_lost:
                await self._extend()

    async def acknowledge(
        self, *, retry_for: float | None = None, silence: float = SILENCE, **fields: object
    ) -> Any:
        acks = [{"stream": stream, "offset": offset} for stream, offset in self.offsets.items()]
        body = {"wake_id": self._wake_id, "generation": self.generation, "acks": acks}
        try:
            response = await self._connection.send(
                "POST",
                self.path,
                headers={"authorization": f"Bearer {self._token}", **JSON_HEADERS},
                body=to_json(body | {k: v for k, v in fields.items() if v is not None}),
                silence=silence,
                retry_for=retry_for,
            )
        except UrsulaError as error:
            self.is_orphaned |= error.code == "SUBSCRIPTION_NOT_FOUND"
            raise
        return json_of(response)

    async def confirm(self) -> None:
        """Fails if the lease is over already, so that another worker may have had the events."""
        if self.claimed is None:
            # A webhook of any age can be late or replayed. An announcement checks the lease, too.
            may_be_over = not all(pending.must_announce for pending in self.streams)
        else:
            may_be_over = time.monotonic() - self._extended >= self.duration
        if may_be_over:
            await self._extend()

    async def keep(self) -> None:
        """Extends the lease until that fails. Two requests can get lost before it ends."""
        interval = self.duration / 3
        if self.claimed is None:
            interval = min(interval, WEBHOOK_HEARTBEAT_MAX)
        while True:
            due = self._extended + interval
            await sleep(min(due - time.monotonic(), ACK_INTERVAL / 2))
            async with self._extending:
                if self.needs_ack or time.monotonic() >= self._extended + interval:
                    await self._extend()

    async def _extend(self) -> None:
        self._extended, self._finished_calls = time.monotonic(), 0
        silence, retry_for = min(SILENCE, self.duration / 3), max(self.duration, RETRY_MIN)
        try:
            await self.acknowledge(done=False, silence=silence, retry_for=retry_for)
        except UrsulaError:
            self.is_lost = True
            raise
