"""Stores what handlers write and return."""

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any, Protocol, TypeAlias

from ._cancellation import Cancellation
from ._connection import Connection, Fields
from ._content import JSON_TYPE, Message, is_json, is_record, json_array, to_offset
from ._errors import GONE, StreamClosedError, UrsulaError, ignoring
from ._http import Response
from ._lease import Lease
from ._paths import Paths
from ._responses import offset_of
from ._stream import AsyncStream, StreamSettings
from ._tasks import Task, spawn_quietly, wait_any
from ._writer import AsyncWriter

PRODUCER_ID_MAX = 256
REPLACEMENTS_MAX = 5
"""Responses can get lost. But an older server never replaces a stream."""


class Named(Protocol):
    """A stream of either client."""

    @property
    def name(self) -> str: ...
    @property
    def content_type(self) -> str | None: ...


Output: TypeAlias = Named | str | Callable[[str], Named | str | Awaitable[Named | str]]
"""A stream for answers or its name, or a function that returns it for the name of each input."""
Resolve: TypeAlias = Callable[[Named | str], AsyncStream[Any]]
_Key: TypeAlias = tuple[Connection, str]


class Answers:
    """Answers that come bit by bit, each in a stream of its own."""

    def __init__(self, lease: Lease, resolve: Resolve, cancellation: Cancellation) -> None:
        self._lease = lease
        self._resolve = resolve
        self._cancellation = cancellation
        self._unfinished: dict[_Key, tuple[AsyncStream[Any], str | None]] = {}

    @asynccontextmanager
    async def writer(
        self, to: Named | str, settings: StreamSettings
    ) -> AsyncIterator[AsyncWriter[Any]]:
        stream = self._resolve(to)
        await self._cancellation.check()
        beginning = spawn_quietly(self._begin(stream, settings))
        writer = None
        try:
            await wait_any([beginning])
            response = beginning.result()
            # Check again: a deletion just before the answer existed has missed it.
            await self._cancellation.check()
            async with stream._writer_after(response) as writer:
                yield writer
                await writer.flush()
                await self._cancellation.check()
                await writer._close_stream()
        except BaseException as error:
            # It is complete, or a reader has stopped it. The error of another stream is no success.
            is_own = writer is not None and error is writer._series.error
            if not (is_own and isinstance(error, StreamClosedError)):
                await self._after_failure(beginning, error)
                raise
        finally:
            beginning.cancel()
        self._unfinished.pop(_key_of(stream), None)

    async def discard(self) -> None:
        """Deletes unfinished answers, unless another worker has begun them again."""
        for stream, incarnation in list(self._unfinished.values()):
            await _delete(stream, incarnation)
            self._unfinished.pop(_key_of(stream), None)

    async def _after_failure(self, beginning: Task[Any], error: BaseException) -> None:
        # The source or the writer may have failed because everything is being deleted.
        if isinstance(error, Exception):
            with suppress(Exception):
                await self._cancellation.check()
        if self._cancellation.has_happened.is_set():
            # The worker tries this, too, but may not wait for the handler. It reports errors.
            with suppress(Exception):
                # Only the response says what has to be deleted.
                await beginning
                await self.discard()

    async def _begin(self, stream: AsyncStream[Any], settings: StreamSettings) -> Response:
        """Empties the stream, and locks out workers with earlier leases."""
        # Generations only compare within one subscription of one cluster.
        producer = self._lease.path
        if not stream._connection.shares_node_with(self._cancellation.connection):
            producer += "@" + _cluster_of(self._cancellation.incarnation or "")
        sequence = 0
        for _ in range(REPLACEMENTS_MAX):
            headers: Fields = {
                "stream-replace": "true",
                "producer-id": producer[-PRODUCER_ID_MAX:],
                "producer-epoch": self._lease.generation,
                "producer-seq": sequence,
            }
            try:
                # The answer can replace the question.
                with stream._deleting():
                    response = await stream._put(settings, headers)
            except StreamClosedError:
                return Response(409, headers={"stream-closed": "true"})
            if response.status_code == 201:
                incarnation = response.headers.get("stream-incarnation")
                self._unfinished[_key_of(stream)] = stream, incarnation
                return response
            # The response was lost, or the same handler has begun an answer before.
            sequence = int(response.headers.get("producer-seq", 0)) + 1
        raise UrsulaError("upgrade_unfinished", "an older server can't replace a stream")


@dataclass(frozen=True)
class Encoded:
    """A result as the body of an append, which the handler can no longer change."""

    body: bytes | None


@dataclass
class Target:
    """An output, which stores answers together with how far their input is answered."""

    stream: AsyncStream[Any]
    input_path: str
    content_type: str
    position: str
    """`OFFSET~INCARNATION`, or `-1`."""
    created: str | None
    """Its incarnation, if this worker has created it and stored nothing yet."""
    sent: Encoded | None = None
    """The result of the last `store()`, if that has failed."""

    @staticmethod
    async def find(
        stream: AsyncStream[Any],
        input_path: str,
        job: Cancellation,
        incarnations: Sequence[str | None] = (),
        suffix: str = "",
    ) -> "Target":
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
        own = _cluster_of(head.headers.get("stream-incarnation", ""))
        origin = incarnations[0] if incarnations else None
        # A copied output has inherited its position under the input's path.
        answered = head.headers.get("stream-input", "").partition("~")[2]
        if origin and _cluster_of(origin) != own and answered not in incarnations:
            input_path = Paths.of(f"_remote/{origin}{suffix}").flat
            head = await ask()
        if "stream-input" not in head.headers:
            message = "an older server can't remember what has an answer"
            raise UrsulaError("upgrade_unfinished", message)
        content_type = head.headers.get("content-type", JSON_TYPE)
        return Target(stream, input_path, content_type, head.headers["stream-input"], created)

    async def store(self, answer: object, position: str) -> None:
        """Stores what a handler has returned. The server recognizes a repetition."""
        self.sent = answer if isinstance(answer, Encoded) else self._encode(answer)
        headers = {
            "content-type": self.content_type,
            "stream-input": f"{self.input_path} {self.position} {position}",
        }
        path = self.stream._paths.flat
        await self.stream._connection.send("POST", path, headers=headers, body=self.sent.body)
        self.position, self.created, self.sent = position, None, None

    def _encode(self, answer: object) -> Encoded:
        values = [] if answer is None else [answer]
        if isinstance(answer, list | tuple) and not is_record(answer):
            values = list(answer)
        bodies = [
            Message(value, self.stream.by_alias).encode(self.content_type) for value in values
        ]
        body = json_array(bodies) if is_json(self.content_type) else b"".join(bodies)
        return Encoded(body if bodies else None)

    async def remove_if_unused(self) -> None:
        """Deletes an output that was created for a cancelled job, unless another one uses it."""
        if not self.created:
            return
        # This deletes nothing, but fails without the right to. The output must not stay closed.
        await _delete(self.stream, "none")
        # Only closing a stream can depend on its end, so that comes first.
        headers = {
            "stream-closed": "true",
            "if-match": to_offset(0),
            "stream-incarnation": self.created,
        }
        with ignoring(*GONE, "offset_mismatch", "stream_closed"):
            await self.stream._connection.send("POST", self.stream._paths.flat, headers=headers)
            await _delete(self.stream, self.created)


def _cluster_of(incarnation: str) -> str:
    """An incarnation begins with the id of the cluster that has created it."""
    return incarnation.partition(".")[0]


def _key_of(stream: AsyncStream[Any]) -> _Key:
    """Streams on different servers can have the same name."""
    return stream._connection, stream._paths.key


async def _delete(stream: AsyncStream[Any], incarnation: str | None) -> None:
    with ignoring(*GONE):
        query = {"incarnation": incarnation}
        await stream._connection.send("DELETE", stream._paths.flat, query=query)
