"""Stores what handlers write bit by bit."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any

from ._answer_target import Answered, check_closed, check_replaceable
from ._cancellation import Cancellation
from ._connection import Connection, Fields
from ._errors import StreamClosedError, UrsulaError, has_waited_for_token
from ._http import Response
from ._lease import Lease
from ._output import Named, Resolve, cluster_of, delete_incarnation, probe_append
from ._stream import AsyncStream, StreamSettings
from ._tasks import Task, spawn_quietly, wait_any
from ._writer import AsyncWriter

PRODUCER_ID_MAX = 256
REPLACEMENTS_MAX = 5
"""Responses can get lost. But if a proxy drops `Stream-Replace`, no try replaces the stream."""
REFUSALS = ("bucket_full", "memory_full", "forbidden", "output_in_use")
"""The errors with which another call of the handler wouldn't help."""

type _Key = tuple[Connection, str]
type _Unfinished = tuple[AsyncStream[Any], str | None]


@dataclass(frozen=True)
class RefusedWrite:
    """A request of `write()` that had no room or no permission, or whose stream was in use."""

    stream: AsyncStream[Any]
    request: int | StreamSettings
    """The length of the append, or the settings if the stream couldn't be created."""
    unfinished: Mapping[_Key, _Unfinished]
    """The answers that its handler has left unfinished."""
    is_in_use: bool = False


class Answers:
    """Answers that come bit by bit, each in a stream of its own."""

    def __init__(
        self, lease: Lease, resolve: Resolve, cancellation: Cancellation, answered: Answered
    ) -> None:
        self._answered = answered
        self._lease = lease
        self._resolve = resolve
        self._cancellation = cancellation
        self._unfinished: dict[_Key, _Unfinished] = {}
        self.refused: RefusedWrite | None = None
        """The last write that was refused."""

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
            if writer and _is_refusal(writer._series.error):
                self.refused = RefusedWrite(stream, writer._series.last_size, self._unfinished)
            elif not writer and _is_refusal(error):
                is_in_use = isinstance(error, UrsulaError) and error.code == "output_in_use"
                self.refused = RefusedWrite(stream, settings, self._unfinished, is_in_use)
            if not (is_own and isinstance(error, StreamClosedError)):
                await self._after_failure(beginning, error)
                raise
        finally:
            beginning.cancel()
        self._unfinished.pop(_key_of(stream), None)

    async def check_again(self, refused: RefusedWrite) -> None:
        """Tries whether a write would be accepted now, and raises its refusal or an outage."""
        self._unfinished.update(refused.unfinished)
        stream, own = refused.stream, self._cancellation.connection
        # The client of an earlier webhook can be closed by now.
        if stream._connection.is_closed and stream._connection.shares_node_with(own):
            stream = self._resolve(stream.name)
            stream.content_type = refused.stream.content_type
        try:
            if isinstance(refused.request, int):
                await _probe_write(stream, refused.request)
            else:
                await self._begin(stream, refused.request, only_checks=refused.is_in_use)
        except Exception as error:
            is_transient = isinstance(error, UrsulaError) and error.is_transient
            if _is_refusal(error) or is_transient or has_waited_for_token(error):
                raise

    async def discard(self) -> None:
        """Deletes unfinished answers, unless another worker has begun them again."""
        for stream, incarnation in list(self._unfinished.values()):
            await delete_incarnation(stream, incarnation)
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

    async def _begin(
        self, stream: AsyncStream[Any], settings: StreamSettings, *, only_checks: bool = False
    ) -> Response:
        """Empties the stream if it may, and locks out workers with earlier leases."""
        # Generations only compare within one subscription of one cluster.
        producer = self._lease.path
        if not stream._connection.shares_node_with(self._cancellation.connection):
            producer += "@" + cluster_of(self._cancellation.incarnation or "")
        headers: Fields = {
            "stream-replace": "true",
            "stream-seq": self._answered.mark,
            "producer-id": producer[-PRODUCER_ID_MAX:],
        }
        try:
            await check_replaceable(stream, settings, headers, self._answered)
            if only_checks:
                return Response(204, headers={})
            return await self._replace(stream, settings, headers)
        except StreamClosedError as error:
            check_closed(stream, error, self._answered)
            return Response(409, headers={"stream-closed": "true"})

    async def _replace(
        self, stream: AsyncStream[Any], settings: StreamSettings, headers: Fields
    ) -> Response:
        sequence = 0
        for _ in range(REPLACEMENTS_MAX):
            numbers: Fields = {"producer-epoch": self._lease.generation, "producer-seq": sequence}
            # The answer can replace the question.
            with stream._deleting():
                response = await stream._put(settings, {**headers, **numbers})
            if response.status_code == 201:
                incarnation = response.headers.get("stream-incarnation")
                self._unfinished[_key_of(stream)] = stream, incarnation
                return response
            # The response was lost, or the same handler has begun an answer before.
            sequence = int(response.headers.get("producer-seq", 0)) + 1
        why = "responses get lost, or a proxy drops Stream-Replace"
        message = f"the stream can't be replaced: {why}"
        raise UrsulaError("unexpected_response", message, maybe_applied=True)


async def _probe_write(stream: AsyncStream[Any], length: int) -> None:
    """Asks whether a new producer could append `length` bytes."""
    # A new producer needs room, too.
    headers: Fields = {"producer-id": "0" * PRODUCER_ID_MAX, "producer-epoch": 0, "producer-seq": 0}
    await probe_append(stream, bytes(length + 1), headers=headers)


def _is_refusal(error: BaseException | None) -> bool:
    return isinstance(error, UrsulaError) and error.code in REFUSALS


def _key_of(stream: AsyncStream[Any]) -> _Key:
    """Streams on different servers can have the same name."""
    return stream._connection, stream._paths.key
