"""A stream, for asyncio."""

import inspect
from collections.abc import AsyncIterable, AsyncIterator, Callable, Iterable, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, contextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta
from secrets import token_urlsafe
from typing import Any, TypedDict, Unpack

from ._cancellation import deleting
from ._connection import Connection, Fields
from ._content import (
    BYTES_TYPE,
    JSON_TYPE,
    Message,
    first_body,
    is_json,
    to_json,
    to_since,
    to_time,
    whole_seconds,
)
from ._errors import GONE, OffsetMismatchError, UrsulaError, altered, closed, ignoring
from ._http import Response
from ._iterators import AsyncReadIterator, ReadBuffer
from ._later import Scheduled, Waiting, headers_for, scheduled_in, waiting_in
from ._load import Aggregate, Load, Run
from ._offset_memory import OFFSETS_MAX, OffsetMemory
from ._paths import Paths
from ._producer import Append, Producer, Producers, Series, Stored
from ._reader import Batch, Page, Reader, Snapshot, check_complete
from ._responses import json_of, offset_of
from ._retention import MaxAge, MaxBytes, retention_headers
from ._tasks import PerRuntime, notify
from ._writer import AsyncWriter, check_source, running


class StreamSettings(TypedDict, total=False):
    """How long a stream and its messages are kept."""

    ttl: timedelta | None
    """Delete the stream after this time without a read or an append."""
    expires_at: datetime | None
    """Delete the stream at this time."""
    max_age: MaxAge
    """Delete messages when they are older."""
    max_bytes: MaxBytes
    """Delete the oldest messages above this size."""


class ReadOptions(TypedDict, total=False):
    """Where reading starts and ends."""

    start: str | None
    """An offset, `now`, `state` for the state of a fold, or `checkpoint`. By default, and if the
    stream has no checkpoint, the beginning."""
    since: datetime | timedelta | None
    """Start at a time, or so long ago, instead."""
    incarnation: str | None
    """That of the batch with the offset `start`, to notice if the stream was replaced."""
    live: bool
    """Whether to wait for new messages until the stream is closed, which is the default."""
    max_bytes: int | None
    """The size of a batch with more than one message, by default 4 MiB."""
    timeout: timedelta | None
    """Raise `TimeoutError` after waiting this long for the next item. You can then wait again."""
    on_wait: Callable[[UrsulaError | None], object] | None
    """Called with the reason when the reader has to wait, and with None when it continues."""


@dataclass(frozen=True, kw_only=True)
class StreamInfo:
    """The settings of a stream, and where it ends."""

    content_type: str
    offset: str
    closed: bool
    incarnation: str | None
    seq: str | None
    """The most recent `seq` that an append has set."""
    snapshot_offset: str | None
    pending_snapshot_offset: str | None = None
    """The offset of a snapshot that waits for a subscription. Readers don't get it yet."""
    ttl: timedelta | None
    expires_at: datetime | None
    max_age: timedelta | None
    max_bytes: int | None


class AsyncStream[T]:
    """A stream of JSON messages `T`, or of bytes. `AsyncUrsula.stream()` returns one."""

    def __init__(
        self,
        connection: Connection,
        producers: PerRuntime[Producers],
        name: str,
        content_type: str | None,
        by_alias: bool | None = None,
    ) -> None:
        self.name = name
        self._connection = connection
        self._producers = producers
        self._paths = Paths.of(name)
        self._memory = OffsetMemory()
        self.content_type = content_type
        self.by_alias = by_alias

    def __repr__(self) -> str:
        return f"AsyncStream({self.name!r})"

    async def create(
        self,
        *,
        messages: Iterable[T] = (),
        fork_of: str | None = None,
        fork_offset: str | None = None,
        **settings: Unpack[StreamSettings],
    ) -> bool:
        """Creates the stream, and its bucket if necessary. Returns False if it already exists.

        Args:
            messages: The first messages, which are stored together with the stream. If the stream
                exists, none of them are stored. A byte stream takes only one.
            fork_of: Start with the messages of this stream, up to `fork_offset` or its end.

        Raises:
            UrsulaError: `stream_exists` if it exists with other settings.
        """
        first = self._kept(messages)
        headers: Fields = {"stream-fork-offset": fork_offset}
        content_type = self.content_type
        if fork_of:
            source = Paths.of(fork_of).flat
            headers = {**headers, "stream-forked-from": source, "content-type": content_type}
            if first and not content_type:
                # The PUT explains a source that is missing or can't be read.
                with ignoring("forbidden", *GONE):
                    author = self._producer().new_author()
                    head = await self._connection.send("HEAD", source, author=author)
                    content_type = head.headers.get("content-type")
        if first:
            # After a lost response, the stream exists. The server names the producer that made it.
            producer: Fields = {
                "producer-id": token_urlsafe(16),
                "producer-epoch": 0,
                "producer-seq": 0,
            }
            body = first_body(first, content_type or JSON_TYPE)
            response = await self._put(settings, {**headers, **producer}, body)
        else:
            response = await self._put(settings, headers)
        is_new = response.status_code == 201 or "producer-seq" in response.headers
        if is_new:
            self._memory.note_creation()
        return is_new

    async def info(self) -> StreamInfo | None:
        """Describes the stream, or returns None if it doesn't exist."""
        with ignoring("stream_not_found", "stream_gone"):
            info = _info_in(await self._connection.send("HEAD", self._paths.flat))
            self._memory.note(info.offset, info.incarnation)
            return info
        return None

    async def retain(self, *, max_age: MaxAge = None, max_bytes: MaxBytes = None) -> None:
        """Changes the stream's retention policy.

        `"unlimited"` exempts the stream from its bucket's limit, and `"inherit"` gives it that
        limit. So does zero, but it fails with `invalid_retention` if that would lower the limit.
        """
        headers = retention_headers(max_age, max_bytes)
        await self._connection.send("PATCH", self._paths.flat, headers=headers)

    async def append(
        self,
        message: T,
        *,
        if_match: str | None = None,
        incarnation: str | None = None,
        seq: str | None = None,
    ) -> str:
        """Stores a message exactly once, and returns the offset after it.

        Messages keep the order of the calls, and queued messages are batched. The client is an
        idempotent producer, so the server deduplicates its retries.

        Args:
            if_match: Only append if the stream ends at this offset (optimistic concurrency). It
                also fails if this stream object has recently returned the offset, and the stream
                was recreated or redacted since.
            incarnation: Only append to this incarnation, or raise `StreamReplacedError`. Pass it
                with an `if_match` that comes from another stream object or process.
            seq: Only append if this string sorts after the previous `seq` of the stream.

        Raises:
            TypeError: The stream can't hold such a message.
            UrsulaError: If `maybe_applied` is true, the message may or may not be stored, as after
                a cancellation. It is never stored after your next one.
        """
        kept = Message.of(message, self.by_alias)
        return await self._append(kept, self.content_type, if_match, incarnation, seq)

    async def append_batch(
        self,
        messages: Iterable[T],
        *,
        if_match: str | None = None,
        incarnation: str | None = None,
        seq: str | None = None,
    ) -> str:
        """Like `append()`, for several JSON messages: all are stored in a row, or none is.

        They are one request, so together they must fit the server's limit for a body. An empty
        batch stores nothing: it only checks `if_match`, and returns the end of the stream.

        Raises:
            TypeError: The messages are bytes, or the stream was opened with another content type.
            ValueError: There are neither messages nor a condition.
            UrsulaError: `content_type_mismatch` if the stream isn't JSON.
        """
        return await self._append_batch(self._batch_of(messages), if_match, incarnation, seq)

    async def extend(self, source: AsyncIterable[T] | Iterable[T]) -> str:
        """Appends the messages of a source as they come, and returns the offset after them.

        This isn't atomic: if the source fails, all that came before is stored, and its error is
        raised.

        Raises:
            StreamClosedError: Somebody has closed the stream. The source is closed, too.
        """
        async with self.writer() as writer:
            await writer.extend(source)
        return writer.offset

    @asynccontextmanager
    async def writer(self) -> AsyncIterator[AsyncWriter[T]]:
        """Like `extend()`, for code that has no iterator. Leaving the block flushes the writer."""
        head = None
        # A token that can only append.
        with ignoring("forbidden"):
            author = self._producer().new_author()
            head = await self._connection.send(
                "HEAD", self._paths.flat, collect=True, author=author
            )
        async with self._writer_after(head) as writer:
            yield writer

    async def schedule(
        self,
        message: T,
        when: datetime | timedelta,
        *,
        key: str | None = None,
        if_match: str | None = None,
        incarnation: str | None = None,
        seq: str | None = None,
    ) -> Scheduled:
        """Schedules a message for exactly-once delivery at a time or after a delay.

        Args:
            key: Replaces the scheduled message with this key. Up to 256 printable ASCII characters.
            if_match: As for `append()`. It is checked now, not when the message appears.
            incarnation: As for `append()`.
            seq: As for `append()`, and also checked now.
        """
        headers = {**headers_for(when, key), "stream-seq": seq}
        # Other servers refuse this path. At that of the stream, they would ignore the time.
        path = self._paths.below("later")
        append = Append(Message.of(message, self.by_alias), self.content_type, headers, path)
        return scheduled_in((await self._store(append, if_match, incarnation)).response)

    async def cancel(self, key: str | None = None, *, id: str | None = None) -> bool:
        """Cancels a scheduled message. Returns False if it is unknown or already delivered."""
        path = self._paths.below("later")
        with ignoring("message_not_found", "stream_not_found", "stream_gone"):
            await self._connection.send("DELETE", path, query={"key": key, "id": id})
            return True
        return False

    async def waiting(self, *, key: str | None = None) -> AsyncIterator[Waiting[T]]:
        """Yields the stream's scheduled messages in delivery order."""
        path, query = self._paths.below("later"), {"key": key}
        while True:
            response = await self._connection.send("GET", path, query=query)
            page = json_of(response, "messages", "next")
            for one in waiting_in(page):
                yield one
            if not page["next"]:
                return
            if page["next"] == query.get("after"):
                raise altered()
            incarnation = response.headers.get("stream-incarnation")
            query = {"key": key, "after": page["next"], "incarnation": incarnation}

    async def close(self) -> str:
        """Marks the stream as complete, after your last message, and returns its end.

        Its readers end, and its writers are stopped. It may already be closed.
        """
        return (await self._store(Append(None), None, None)).offset

    async def delete(self) -> bool:
        """Deletes the stream. Returns False if it was already gone, also after a retry.

        If the token can read the stream, a retry spares a new stream with the same name.
        """
        with ignoring(*GONE, "bucket_not_found"), self._deleting():
            # With the incarnation, a retry spares a stream that was recreated meanwhile.
            query = {}
            author = self._producer().new_author()
            with ignoring("unauthorized", "forbidden"):
                head = await self._connection.send("HEAD", self._paths.flat, author=author)
                query["incarnation"] = _info_in(head).incarnation
            await self._connection.send("DELETE", self._paths.flat, query=query, author=author)
            return True
        return False

    def read(
        self,
        *,
        on_snapshot: Callable[[Any], object] | None = None,
        on_gap: Callable[[], object] | None = None,
        **options: Unpack[ReadOptions],
    ) -> AsyncIterator[T]:
        """Yields each message once, and waits for new ones. Reconnects after any outage.

        The first connection must succeed. After a `timeout` or a cancelled wait, the iterator
        resumes where it was.

        Args:
            on_snapshot: Called with the state if a snapshot has replaced the next messages, or
                with the checkpoint.
            on_gap: Called if retention has deleted the next messages. The loop then continues
                with those that are left. With `on_snapshot`, a missing beginning is a gap, too.

        Raises:
            StreamReplacedError: The stream was deleted and created again.
            StreamTruncatedError: A recovery has lost messages that you have read.
            UrsulaError: `snapshot_ignored` if there is a snapshot, but no `on_snapshot`, and
                `messages_skipped` if there is a gap, but no `on_gap`.
        """
        return AsyncReadIterator(self._message_buffer(options, on_snapshot, on_gap))

    def batches(self, **options: Unpack[ReadOptions]) -> AsyncIterator[Batch[T]]:
        """Like `read()`, but yields batches, each with the offset to resume from."""
        return AsyncReadIterator(self._batch_buffer(options))

    async def load[S](
        self,
        reducer: Callable[[S, T], S],
        initial: S,
        *,
        accepts: Callable[[Any], object] | None = None,
    ) -> Aggregate[S]:
        """Returns the current state of an aggregate (event sourcing), and saves nothing.

        It begins with the checkpoint, the snapshot or `initial`, and passes each later message to
        the reducer. A stored state is parsed JSON or bytes, whatever type it was saved from.

        Args:
            reducer: A plain function that returns the state after a message.
            initial: The state of an empty stream. The reducer may change and return a copy of it.
            accepts: Whether the reducer can continue from a stored state, for example because that
                has the current version. Without a checkpoint that it accepts, the load begins at
                the snapshot or the first message.

        Raises:
            StreamTruncatedError: A recovery has lost messages that are in the state.
            UrsulaError: `messages_skipped` if messages are missing, and `snapshot_rejected` if
                `accepts` rejects the snapshot.
        """
        return await self._load(reducer, initial, accepts, lambda function: function())

    async def last(
        self,
        count: int,
        *,
        before: str | None = None,
        incarnation: str | None = None,
        max_bytes: int | None = None,
    ) -> Page[T]:
        """Returns the newest messages, or those `before` the `start` of another page.

        Args:
            incarnation: The incarnation of the other page, to detect if the stream was replaced.
            max_bytes: Return fewer messages above this size, by default 4 MiB, but at least one.
        """
        page = await self._reader({"incarnation": incarnation}).last(count, before, max_bytes)
        for offset in (*page.offsets[-OFFSETS_MAX:], page.start, page.offset):
            self._memory.note(offset, page.incarnation)
        return page

    async def publish_snapshot(
        self, state: object, offset: str, *, incarnation: str | None = None
    ) -> bool:
        """Permanently replaces all messages before an offset with a state: JSON or bytes.

        Returns True once it is stored. Readers get it when subscriptions have processed those
        messages. Returns False if there is another snapshot at this offset or later, or if the
        stream was recreated since this object returned the offset.

        Args:
            incarnation: The incarnation that the offset belongs to, if it comes from another stream
                object or process. For another one, this raises `StreamReplacedError`.
        """
        return await self._put_state("snapshot", state, offset, incarnation)

    async def save_checkpoint(
        self, state: object, offset: str, *, incarnation: str | None = None
    ) -> bool:
        """Caches the state at an offset, JSON or bytes, for readers with `start="checkpoint"`.

        The stream keeps its messages. Returns False if it has a later checkpoint or snapshot, or
        was recreated since this object returned the offset.

        Args:
            incarnation: As for `publish_snapshot()`.

        Raises:
            UrsulaError: `history_limited` if retention applies to the stream.
        """
        return await self._put_state("checkpoint", state, offset, incarnation)

    async def delete_checkpoint(self) -> bool:
        """Deletes the checkpoint. Returns False if there was none, also after a retry."""
        # A proxy may not have the route.
        with ignoring("snapshot_not_found", "not_found", "bucket_not_found", *GONE):
            await self._connection.send("DELETE", self._paths.below("checkpoint"))
            return True
        return False

    async def set_fold(
        self,
        fold: str | bytes,
        *,
        snapshot_every: int | None = None,
        trim: bool = False,
        replace: bool = False,
        discard_state: bool = False,
    ) -> bool:
        """Enables a fold, a server-side reducer. Returns False if this fold is already set.

        Args:
            fold: The name of a built-in fold, such as `json-merge-patch`, or a WebAssembly module.
            snapshot_every: Store the state after this many bytes of messages, by default 1 MiB.
            trim: Publish the state as a snapshot, which deletes the messages before it.
            replace: Replace a different fold. The same built-in, or a module after a module,
                keeps the state.
            discard_state: Discard the state, even if it is all that remains of deleted messages.
        """
        path = self._paths.below("fold")
        return await put_fold(
            self._connection, path, fold, snapshot_every, trim, replace, discard_state
        )

    async def state(self, *, lenient: bool = False) -> Snapshot:
        """Returns the state of the stream's fold, with all messages that were stored before.

        Args:
            lenient: If the fold has failed, return its last good state, not `fold_failed`.
        """
        state = await self._reader({}).state(lenient=lenient)
        self._memory.note(state.offset, state.incarnation)
        return state

    async def _load[S](
        self,
        reducer: Callable[[S, T], S],
        initial: S,
        accepts: Callable[[Any], object] | None,
        run: Run,
    ) -> Aggregate[S]:
        if inspect.iscoroutinefunction(reducer):
            raise TypeError("the reducer must be a plain function, without `async`")
        loaded = await Load(
            name=self.name,
            connection=self._connection,
            paths=self._paths,
            reducer=reducer,
            initial=initial,
            accepts=accepts,
            run=run,
        ).result()
        self._memory.note(loaded.offset, loaded.incarnation)
        return loaded

    def _kept(self, messages: Iterable[T]) -> list[Message]:
        check_source(messages)
        return [Message.of(message, self.by_alias) for message in messages]

    def _batch_of(self, messages: Iterable[T]) -> Message | None:
        """Returns None if there are no messages."""
        if not is_json(self.content_type or JSON_TYPE):
            raise TypeError("only JSON messages can be stored all or nothing: use extend()")
        kept = self._kept(messages)
        return Message.joined(kept) if kept else None

    async def _append_batch(
        self, batch: Message | None, if_match: str | None, incarnation: str | None, seq: str | None
    ) -> str:
        if batch:
            return await self._append(batch, JSON_TYPE, if_match, incarnation, seq)
        if if_match is None and seq is None:
            raise ValueError("a batch without a condition needs at least one message")
        with self._memory.appending(if_match, incarnation) as expected:
            # Unlike a HEAD, this gets the code of an error.
            query = {"offset": "now", "incarnation": expected}
            response = await self._connection.send("GET", self._paths.flat, query=query)
            end, found = offset_of(response), response.headers.get("stream-incarnation")
            if if_match is not None and int(if_match.strip('"')) != int(end):
                problem = f"the stream ends at {end}"
                raise OffsetMismatchError(
                    "offset_mismatch", problem, status=412, offset=end, incarnation=found
                )
        return self._memory.note(end, found)

    async def _append(
        self,
        message: Message,
        content_type: str | None,
        if_match: str | None,
        incarnation: str | None,
        seq: str | None,
    ) -> str:
        append = Append(message, content_type, {} if seq is None else {"stream-seq": seq})
        return (await self._store(append, if_match, incarnation)).offset

    async def _store(self, append: Append, if_match: str | None, incarnation: str | None) -> Stored:
        with self._memory.appending(if_match, incarnation) as expected:
            conditions = {"if-match": if_match, "stream-incarnation": expected}
            given = {name: value for name, value in conditions.items() if value is not None}
            append.headers = {**append.headers, **given}
            stored = await self._producer().store(append)
        self._memory.note(stored.offset, stored.response.headers.get("stream-incarnation"))
        return stored

    async def _put_state(
        self, resource: str, state: object, offset: str, incarnation: str | None
    ) -> bool:
        if not isinstance(offset, str):
            raise TypeError(f"a {resource} needs the offset of its last batch, as a string")
        is_bytes = isinstance(state, bytes | bytearray | memoryview)
        content_type = BYTES_TYPE if is_bytes else JSON_TYPE
        expected = incarnation or self._memory.for_state(offset)
        outdated = () if incarnation else ("incarnation_mismatch",)
        with ignoring("snapshot_conflict", "offset_trimmed", *outdated):
            await self._connection.send(
                "PUT",
                self._paths.below(resource, offset),
                headers={"content-type": content_type, "stream-incarnation": expected},
                body=Message(state, self.by_alias).encode(content_type),
            )
            return True
        return False

    def _producer(self) -> Producer:
        return self._producers.get().of(self._paths)

    @contextmanager
    def _deleting(self) -> Iterator[None]:
        """Surrounds a request that deletes or replaces the stream."""
        try:
            with deleting(self._paths):
                yield
        finally:
            # A new stream doesn't know the sequence numbers of the old one.
            for producers in self._producers.all():
                producers.note_deletion(self._paths)

    def _message_buffer(
        self,
        options: ReadOptions,
        on_snapshot: Callable[[Any], object] | None,
        on_gap: Callable[[], object] | None,
    ) -> ReadBuffer[T]:
        async def unpack(batch: Batch[T]) -> list[T]:
            takes_snapshots, takes_gaps = on_snapshot is not None, on_gap is not None
            check_complete(batch, self.name, takes_snapshots=takes_snapshots, takes_gaps=takes_gaps)
            if batch.skipped and on_gap is not None:
                await notify(on_gap)
            if batch.snapshot and on_snapshot:
                await notify(on_snapshot, batch.snapshot.state)
            return batch.messages

        reader = self._reader(options, builds_state=on_snapshot is not None)
        return ReadBuffer(reader, unpack, options.get("timeout"))

    def _batch_buffer(self, options: ReadOptions) -> ReadBuffer[Batch[T]]:
        async def whole(batch: Batch[T]) -> list[Batch[T]]:
            self._memory.note(batch.offset, batch.incarnation)
            return [batch]

        return ReadBuffer(self._reader(options), whole, options.get("timeout"))

    def _reader(self, options: ReadOptions, *, builds_state: bool = False) -> Reader[T]:
        check_names(options, ReadOptions)
        start, since = options.get("start"), options.get("since")
        if start and since is not None:
            raise ValueError("use either start or since")
        return Reader(
            self._connection,
            self._paths,
            start=start or "-1",
            since=None if since is None else to_since(since),
            incarnation=options.get("incarnation"),
            live=options.get("live", True),
            max_bytes=options.get("max_bytes"),
            on_wait=options.get("on_wait"),
            builds_state=builds_state,
        )

    async def _put(
        self, settings: StreamSettings, own: Fields, body: bytes | None = None
    ) -> Response:
        headers = {"content-type": self.content_type or JSON_TYPE, **_headers_for(settings), **own}
        author = self._producer().new_author()
        response = await self._connection.send(
            "PUT", self._paths.flat, headers=headers, body=body, collect=True, author=author
        )
        self._producer().content_type = response.headers.get("content-type")
        return response

    def _writer_after(
        self, response: Response | None
    ) -> AbstractAsyncContextManager[AsyncWriter[T]]:
        """Returns a writer for the incarnation that a response describes."""
        headers = response.headers if response else {}
        content_type = headers.get("content-type") or self.content_type or JSON_TYPE
        series = Series(headers.get("stream-incarnation"))
        if "stream-closed" in headers:
            series.error = closed()
        offset = headers.get("stream-next-offset", "-1")
        writer: AsyncWriter[T] = AsyncWriter(
            self._producer, content_type, series, offset, self.by_alias, self._memory
        )
        return running(writer, self._connection, self._paths)


async def put_fold(
    connection: Connection,
    path: str,
    fold: str | bytes,
    snapshot_every: int | None,
    trim: bool,
    replace: bool,
    discard_state: bool,
) -> bool:
    """Sets the fold of a stream, or of all streams of a bucket."""
    response = await connection.send(
        "PUT",
        path,
        query={"snapshot_every": snapshot_every, "trim": "true" if trim else None},
        headers={
            "content-type": JSON_TYPE if isinstance(fold, str) else "application/wasm",
            "stream-replace": "true" if replace else None,
            "stream-discard-state": "true" if discard_state else None,
        },
        body=to_json({"builtin": fold}) if isinstance(fold, str) else fold,
    )
    return response.status_code == 201


def check_names(options: Iterable[str], known: type) -> None:
    """Python itself doesn't check the names of unpacked arguments."""
    for name in options:
        if name not in known.__annotations__:
            raise TypeError(f"unexpected argument {name}: use {', '.join(known.__annotations__)}")


def _headers_for(settings: StreamSettings) -> Fields:
    check_names(settings, StreamSettings)
    expires_at = settings.get("expires_at")
    return {
        "stream-ttl": whole_seconds(settings.get("ttl")),
        "stream-expires-at": None if expires_at is None else to_time(expires_at),
        **retention_headers(settings.get("max_age"), settings.get("max_bytes")),
    }


def _info_in(response: Response) -> StreamInfo:
    headers = response.headers

    def parsed[T](name: str, parse: Callable[[str], T]) -> T | None:
        return parse(headers[name]) if name in headers else None

    return StreamInfo(
        content_type=headers.get("content-type", BYTES_TYPE),
        offset=offset_of(response),
        closed="stream-closed" in headers,
        incarnation=headers.get("stream-incarnation"),
        seq=headers.get("stream-seq"),
        snapshot_offset=headers.get("stream-snapshot-offset"),
        pending_snapshot_offset=headers.get("stream-pending-snapshot-offset"),
        ttl=parsed("stream-ttl", lambda text: timedelta(seconds=int(text))),
        expires_at=parsed("stream-expires-at", datetime.fromisoformat),
        max_age=parsed("stream-max-age", lambda text: timedelta(seconds=int(text))),
        max_bytes=parsed("stream-max-bytes", int),
    )
