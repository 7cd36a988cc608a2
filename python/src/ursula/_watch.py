"""Watches a subscription for a worker.

It follows the wake stream, and polls for what causes no wake event: the deletion of the
subscription, and the loss of events.
"""

import random
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ._connection import Connection
from ._errors import StreamNotFoundError, UrsulaError
from ._output import Resolve
from ._reports import report, report_loss
from ._responses import json_of
from ._tasks import race, sleep
from ._wake_stream import create_wake_stream, is_picked

# In seconds.
POLL_INTERVAL = 5.0
PAUSE_MAX = 2.0
RESTORE_DELAY = 1.0

FORGOTTEN = ("offset_beyond_tail", "offset_not_boundary", "incarnation_mismatch")
"""The wake stream has lost messages, or is a new one."""


async def read_settings(connection: Connection, path: str) -> dict[str, Any]:
    """Returns a subscription without its streams and their progress."""
    return dict(json_of(await connection.send("GET", path, query={"limit": 0}), "id", "type"))


class SubscriptionWatch:
    """If the subscription is deleted, this reports it once, and waits until it is created again.

    Attributes:
        known: The subscription as the server describes it. Empty while it doesn't exist.
    """

    def __init__(
        self, connection: Connection, path: str, resolve: Resolve, on_wake: Callable[[], None]
    ) -> None:
        self.known: dict[str, Any] = {}
        self._connection = connection
        self._path = path
        self._resolve = resolve
        self._on_wake = on_wake

    async def connect(self) -> None:
        """Fails unless the subscription exists."""
        self._update(await read_settings(self._connection, self._path))

    async def run(self) -> None:
        """Only ends with an error that lasts."""
        while True:
            following = [self._follow(self.known)] if self.known else []
            await race(*following, self._poll_until_replaced(self.known))

    def note_deletion(self) -> None:
        if not self.known:
            return
        name, self.known = self.known["id"], {}
        effect = "the worker only gets events again once it is created again"
        message = f"the subscription {name} was deleted; {effect}"
        report(UrsulaError("SUBSCRIPTION_NOT_FOUND", message, status=404))

    async def _follow(self, known: dict[str, Any]) -> None:
        """Returns if the wake stream has to be opened again."""
        if not (name := known.get("wake_stream")):
            raise ValueError("this subscription has a webhook: use webhook() instead of a worker")
        try:
            try:
                # The first batch comes at once, for the events that are already waiting.
                reader = self._resolve(name)._reader({"start": "now"})
                while await reader.next():
                    self._on_wake()
                raise UrsulaError("stream_closed", f"the wake stream {name} is closed")
            except StreamNotFoundError:
                if not is_picked(known["id"], name):
                    raise
            await self._restore_wake_stream(name)
        except UrsulaError as error:
            if not error.is_transient and error.code not in FORGOTTEN:
                raise
            await sleep(random.random() * PAUSE_MAX)

    async def _restore_wake_stream(self, name: str) -> None:
        """Erasing a folder also deletes the wake stream in it."""
        # If the whole bucket is being deleted, the subscription follows soon.
        await sleep(RESTORE_DELAY)
        await self._poll()
        if self.known.get("wake_stream") == name:
            await create_wake_stream(self._resolve, name)

    async def _poll_until_replaced(self, known: dict[str, Any]) -> None:
        while self.known.get("created_at") == known.get("created_at"):
            await sleep(POLL_INTERVAL)
            # The reader of the wake stream deals with outages and tokens.
            with suppress(UrsulaError):
                await self._poll()

    async def _poll(self) -> None:
        try:
            await self.connect()
        except UrsulaError as error:
            if error.code != "SUBSCRIPTION_NOT_FOUND":
                raise
            self.note_deletion()

    def _update(self, found: dict[str, Any]) -> None:
        if found.get("created_at") != self.known.get("created_at"):
            self.note_deletion()
        report_loss(found["id"], found, self.known.get("messages_lost", 0))
        self.known = found
