"""The right of one worker to process some events."""

import asyncio
import time
from dataclasses import dataclass
from typing import Any

from ._connection import SILENCE, Connection, json_of
from ._content import JSON_HEADERS, to_json

RETRY_MIN = 30.0
"""Even a short lease may still exist while the server doesn't respond, because it is busy."""


@dataclass(frozen=True, kw_only=True)
class Pending:
    """A stream with new events."""

    path: str
    """Its name within the subscription."""
    start: str
    end: str
    incarnation: str | None
    attempt: int | None
    """None if the subscription has no `concurrency`, so that events can't fail one by one."""
    is_retry: bool
    """Whether these events were given up before."""


class Lease:
    """What a claim or a webhook has granted.

    Attributes:
        offsets: How far each stream is processed. Every acknowledgement tells the server.
    """

    def __init__(
        self, connection: Connection, path: str, token: str, body: Any, began: float
    ) -> None:
        self.path = path
        self.generation: int = body["generation"]
        self.offsets: dict[str, str] = {}
        self.streams = [
            Pending(
                path=stream["path"],
                start=stream["acked_offset"],
                end=stream["tail_offset"],
                incarnation=stream.get("incarnation"),
                attempt=stream.get("attempt"),
                is_retry=stream.get("retry", False),
            )
            for stream in body["streams"]
            if stream["has_pending"]
        ]
        self._connection = connection
        self._token = token
        self._wake_id = body["wake_id"]
        self._duration: float = body.get("lease_ttl_ms", 1000) / 1000
        self._extended = began

    async def acknowledge(
        self, *, retry_for: float | None = None, silence: float = SILENCE, **fields: object
    ) -> Any:
        acks = [{"stream": stream, "offset": offset} for stream, offset in self.offsets.items()]
        body = {"wake_id": self._wake_id, "generation": self.generation, "acks": acks}
        response = await self._connection.send(
            "POST",
            self.path,
            headers={"authorization": f"Bearer {self._token}", **JSON_HEADERS},
            body=to_json(body | {k: v for k, v in fields.items() if v is not None}),
            silence=silence,
            retry_for=retry_for,
        )
        return json_of(response)

    async def confirm(self) -> None:
        """Fails if the claim was answered so late that another worker has the events."""
        if time.monotonic() - self._extended >= self._duration:
            await self._extend()

    async def keep(self) -> None:
        """Extends the lease until that fails. Two requests can get lost before it ends."""
        while True:
            await asyncio.sleep(self._extended + self._duration / 3 - time.monotonic())
            await self._extend()

    async def _extend(self) -> None:
        self._extended = time.monotonic()
        silence = min(SILENCE, self._duration / 3)
        await self.acknowledge(
            done=False, silence=silence, retry_for=max(self._duration, RETRY_MIN)
        )
