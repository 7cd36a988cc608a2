"""Stores what handlers return in a stream, together with the position after their events."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from ._cancellation import Cancellation
from ._connection import Fields
from ._content import BYTES_TYPE, JSON_TYPE, Message, is_json, is_record, json_array, to_offset
from ._errors import GONE, UrsulaError, altered, ignoring
from ._http import Response
from ._paths import Paths
from ._position import Position
from ._responses import offset_of
from ._stream import AsyncStream

MESSAGE_BYTES = 256
"""Memory for a message besides its content."""


class Named(Protocol):
    """A stream of either client."""

    @property
    def name(self) -> str: ...
    @property
    def content_type(self) -> str | None: ...


type Output = Named | str | Callable[[str], Named | str | Awaitable[Named | str]]
"""A stream for answers or its name, or a function that returns it for the name of each input."""
type Resolve = Callable[[Named | str], AsyncStream[Any]]


class Results:
    """A copy of the messages that a handler has returned, which it can no longer change."""

    def __init__(self, returned: object, by_alias: bool | None) -> None:
        values = [] if returned is None else [returned]
        if isinstance(returned, list | tuple) and not is_record(returned):
            values = list(returned)
        self._messages: list[Message] = []
        self._error: Exception | None = None
        """Why no stream can store one of them."""
        try:
            self._messages = [Message(value, by_alias) for value in values]
        except Exception as error:
            # The traceback would keep the values in memory.
            self._error = error.with_traceback(None)

    @property
    def size(self) -> int:
        """About how many bytes of memory they take."""
        return sum(MESSAGE_BYTES + message.size for message in self._messages)

    def body_for(self, content_type: str) -> bytes | None:
        """Raises an error if they don't fit the type."""
        if self._error:
            raise self._error.with_traceback(None)
        bodies = [message.encode(content_type) for message in self._messages]
        body = json_array(bodies) if is_json(content_type) else b"".join(bodies)
        return body if bodies else None


@dataclass
class Target:
    """An output, which stores answers together with how far their input is answered."""

    stream: AsyncStream[Any]
    input_path: str
    content_type: str
    position: Position
    created: str | None
    """Its incarnation, if this worker has created it and stored nothing yet."""
    owner: str | None
    """The subscription that the position belongs to, if any."""
    is_closed: bool

    @staticmethod
    async def find(
        stream: AsyncStream[Any],
        input_path: str,
        job: Cancellation,
        incarnations: Sequence[str | None] = (),
        suffix: str = "",
    ) -> Target:
        """Finds an output and its position, and creates it if necessary.

        Args:
            incarnations: If the output may be on another cluster: those of the input's lineage,
                beginning with the one that the next event was first appended to.
            suffix: What `input_path` has after the input's name, for a retried dead letter.
        """

        async def ask() -> Response:
            query = {"input": input_path}
            return await stream._connection.send("HEAD", stream._paths.flat, query=query)

        head = created = None
        with ignoring("stream_not_found"):
            head = await ask()
        if not head:
            await job.check()
            is_new = False
            with ignoring("stream_exists"):
                is_new = await stream.create()
            head = await ask()
            if is_new and int(offset_of(head)) == 0:
                created = head.headers.get("stream-incarnation")
        # Inputs on several clusters can have the same path, and need a position each.
        own = cluster_of(head.headers.get("stream-incarnation", ""))
        origin = incarnations[0] if incarnations else None
        # A copied output has inherited its position under the input's path.
        answered = head.headers.get("stream-input", "").partition("~")[2]
        if origin and cluster_of(origin) != own and answered not in incarnations:
            input_path = Paths.of(f"_remote/{origin}{suffix}").flat
            head = await ask()
        if "stream-input" not in head.headers:
            raise altered("Stream-Input")
        content_type = head.headers.get("content-type", JSON_TYPE)
        offset, _, incarnation = head.headers["stream-input"].partition("~")
        recovery = head.headers.get("stream-input-recovery")
        position = Position(offset, incarnation, None if recovery == "-" else recovery)
        owner = head.headers.get("stream-input-owner")
        owner = None if owner == "-" else owner
        is_closed = "stream-closed" in head.headers
        return Target(stream, input_path, content_type, position, created, owner, is_closed)

    async def store(self, body: bytes | None, position: Position, owner: str) -> None:
        """Stores what a handler has returned. The server recognizes a repetition."""
        headers = {
            "content-type": self.content_type,
            "stream-input": f"{self.input_path} {self.position.format()} {position.format()}",
            "stream-input-owner": owner,
        }
        if any(ids := (self.position.recovery, position.recovery)):
            headers["stream-input-recovery"] = " ".join(one or "-" for one in ids)
        await self.stream._connection.send(
            "POST", self.stream._paths.flat, headers=headers, body=body
        )
        self.position, self.created = position, None

    async def check_permission(self) -> None:
        """Raises an error if the token may not append."""
        try:
            await probe_append(self.stream, b"0", retry_for=0)
        except UrsulaError as error:
            if error.status == 403:
                raise

    async def remove_if_unused(self) -> None:
        """Deletes an output that was created for a cancelled job, unless another one uses it."""
        if not self.created:
            return
        # This deletes nothing, but fails without permission to delete. The output must not stay
        # closed.
        await delete_incarnation(self.stream, "none")
        # Only closing a stream can depend on its end, so that comes first.
        headers = {
            "stream-closed": "true",
            "if-match": to_offset(0),
            "stream-incarnation": self.created,
        }
        with ignoring(*GONE, "offset_mismatch", "stream_closed"):
            await self.stream._connection.send("POST", self.stream._paths.flat, headers=headers)
            await delete_incarnation(self.stream, self.created)


def cluster_of(incarnation: str) -> str:
    """An incarnation begins with the id of the cluster that has created it."""
    return incarnation.partition(".")[0]


async def probe_append(
    stream: AsyncStream[Any],
    body: bytes,
    *,
    headers: Fields | None = None,
    retry_for: float | None = None,
) -> None:
    """Sends an append that stores nothing.

    The server checks permissions and room before its incarnation.
    """
    await stream._connection.send(
        "POST",
        stream._paths.flat,
        query={"incarnation": "none"},
        headers={"content-type": BYTES_TYPE, **(headers or {})},
        body=body,
        retry_for=retry_for,
    )


async def delete_incarnation(stream: AsyncStream[Any], incarnation: str | None) -> None:
    """Deletes a stream, unless it is gone or another one has replaced it."""
    with ignoring(*GONE):
        query = {"incarnation": incarnation}
        await stream._connection.send("DELETE", stream._paths.flat, query=query)
