"""Appends that are stored exactly once, in the order of the calls."""

import contextvars
import math
import secrets
import threading
import time
from asyncio import Future
from collections import OrderedDict, deque
from collections.abc import Iterable
from dataclasses import dataclass, field

from ._author import Author, TokenRecord
from ._connection import Connection, Fields
from ._content import JSON_TYPE, Message, is_json, json_array, to_offset
from ._errors import GONE, UnreachableError, UrsulaError, ignoring, truncated, unwrap_token_error
from ._http import Response
from ._jwt import is_other_user
from ._paths import Paths
from ._reader import RECOVERY_STEP
from ._responses import offset_of
from ._scheduler import holders
from ._tasks import (
    Task,
    can_block,
    identity_of,
    new_future,
    reject,
    resolve,
    runtime,
    spawn,
    spawn_quietly,
    wait_any,
)

MESSAGES_MAX = 512
"""How many messages a batch can have on a server with default settings."""
BYTES_MAX = 1024 * 1024
STREAMS_MAX = 10_000
IN_FLIGHT_MAX = 600.0
"""For so many seconds, an abandoned request may still reach the server."""
LOOP_GAP = 0.002
"""An append this many seconds after its stream's last result probably comes from a loop that awaits
each one. A wrong guess only changes when a request is sent."""
FORGOTTEN = ("producer_epoch_start", "producer_gap")
"""The server doesn't know the producer any more, for example after a recovery."""
PROOFS = ("content_type_mismatch", "offset_mismatch", "stream_seq_conflict")
"""The server looks for duplicates before it checks these, so the message isn't stored."""


@dataclass(eq=False)
class Series:
    """Appends without a gap: all go to one incarnation, and none follows one that has failed."""

    incarnation: str | None
    error: Exception | None = None
    last_size: int = 0
    """The length of the last request's body."""


@dataclass(slots=True)
class Stored:
    offset: str
    response: Response


@dataclass(slots=True)
class Delay:
    """An append is held up by an earlier one that waits for a token."""

    token: Task[str | None]
    """Finds a token of the user who has made the append."""
    since: float

    @property
    def found(self) -> str | None:
        return self.token.result() if self.token.done() and not self.token.cancelled() else None


@dataclass(eq=False, slots=True)
class Append:
    message: Message | None
    """None closes the stream."""
    content_type: str | None = None
    """None if the program hasn't said it."""
    headers: Fields = field(default_factory=dict)
    """With these, it needs a request of its own."""
    path: str | None = None
    """Where to send it, if not to the stream itself."""
    series: Series | None = None
    delay: Delay | None = None
    is_urgent: bool = False
    """See `Collector.send()`."""
    context: contextvars.Context = field(default_factory=contextvars.copy_context)
    result: Future[Stored] = field(default_factory=new_future)


class Producer:
    """Sends the appends of a client to one stream. Those that wait share the next request."""

    def __init__(self, connection: Connection, paths: Paths) -> None:
        self._connection = connection
        self._paths = paths
        self._token_record = TokenRecord()
        self._author = Author(connection.token_record, self._token_record, self._note_delays)
        self._id = secrets.token_urlsafe(16)
        self._epoch = 0
        self._sequence = 0
        self._waiting: deque[Append] = deque()
        self._sending: list[Append] = []
        self._task: Task[None] | None = None
        self._is_due = False
        self._returned = -math.inf
        """When `store()` last returned."""
        self._needs_epoch = False
        """Whether the server may have used up the sequence number."""
        self._fence_until = 0.0
        """Until then, an abandoned request could be stored after those of another producer."""
        self.was_deleted = False
        """Whether this client may have deleted the stream since the last request."""
        self._last: Fields | None = None
        """Where the last append has ended."""
        self._is_sure = True
        """Whether the last append is still there. A recovery may have lost it."""
        self.content_type: str | None = None
        """Somebody may have created the stream again with another one."""

    @property
    def is_idle(self) -> bool:
        return not self._sending and not self._waiting

    @property
    def can_be_dropped(self) -> bool:
        return self.is_idle and self._fence_until <= time.monotonic()

    def new_author(self) -> Author:
        """Returns an author for a write to this stream that doesn't go through the queue."""
        return Author(self._connection.token_record, self._token_record)

    async def store(self, append: Append) -> Stored:
        """Waits until an append is stored."""
        append.is_urgent = time.monotonic() - self._returned <= LOOP_GAP
        stored = await self._wait_for(append)
        self._returned = time.monotonic()
        return stored

    async def _wait_for(self, append: Append) -> Stored:
        if can_block() and self.is_idle:
            senders = holders[thread := threading.get_ident()].senders
            try:
                senders.add(thread)
                self._sending = [append]
                await self._send(self._sending)
            finally:
                self._sending = []
                senders.discard(thread)
                self._continue()
            return append.result.result()
        try:
            return await self.add(append)
        except BaseException:
            self.cancel([append.result])
            raise

    def add(self, append: Append) -> Future[Stored]:
        """Has an append stored in the background."""
        if self._author.is_waiting and not self.is_idle:
            self._note_delay(append, self._waiting[-1] if self._waiting else None)
        self._waiting.append(append)
        self._continue()
        return append.result

    def cancel(self, results: Iterable[Future[Stored]]) -> None:
        """Gives up appends, and aborts their request unless others share it."""
        for result in results:
            result.cancel()
        if self._task and all(one.result.done() for one in self._sending):
            self._task.cancel()

    def _note_delays(self) -> None:
        previous = None
        for append in self._waiting:
            self._note_delay(append, previous)
            previous = append

    def _note_delay(self, append: Append, previous: Append | None) -> None:
        """Finds out now whose append this is. By its turn, another user may have logged in."""
        last = self._author.accepted

        async def find() -> str | None:
            return await self._connection.try_token() or last

        known = append.delay
        if not known and previous and append.series and previous.series is append.series:
            known = previous.delay
        token = known.token if known else spawn_quietly(find(), append.context.copy())
        append.delay = Delay(token, time.monotonic())

    def _continue(self) -> None:
        if self._waiting and not self._sending and not self._is_due:
            # Appends that are made at the same moment share the request.
            runtime().call_soon(self._start)
            self._is_due = True

    def _start(self) -> None:
        self._is_due = False
        while self._waiting and self._waiting[0].result.done():
            self._waiting.popleft()
        if self._waiting and not self._sending:
            self._sending = self._take()
            # A function for the token sees the context variables of the caller.
            self._task = spawn(self._send(self._sending), self._sending[0].context)
            self._task.add_done_callback(self._on_sent)

    def _on_sent(self, _: object) -> None:
        # The program has cancelled all tasks, for example. Later messages would leave a gap.
        if left := [append for append in self._sending if not append.result.done()]:
            error = UnreachableError("unreachable", "the request was cancelled", maybe_applied=True)
            _fail(left, error)
        self._sending, self._task = [], None
        self._continue()

    def _take(self) -> list[Append]:
        appends = [first := self._waiting.popleft()]
        size = first.message.size if first.message else 0
        caller = identity_of(first.context) if self._connection.depends_on_caller else None
        while self._waiting and len(appends) < MESSAGES_MAX:
            other = self._waiting[0]
            if not first.message or not other.message or first.headers or other.headers:
                break
            size += other.message.size
            is_alike = (other.content_type, other.series) == (first.content_type, first.series)
            has_same_token = caller is None or identity_of(other.context) == caller
            if size > BYTES_MAX or not is_alike or not has_same_token:
                break
            if not _may_be_of_one_user(first.delay, other.delay):
                break
            appends.append(self._waiting.popleft())
        return appends

    async def _send(self, appends: list[Append]) -> None:
        series = appends[0].series
        appends = [append for append in appends if not append.result.done()]
        if not appends:
            return
        try:
            if series and series.error:
                raise series.error.with_traceback(None)
            if delay := appends[0].delay:
                await wait_any([delay.token])
                self._author.begin(delay.found, delay.since)
            else:
                self._author.begin()
            results = await self._store(appends)
        except Exception as error:
            if len(appends) > 1 and _concerns_message(error):
                await self._send(appends[: len(appends) // 2])
                await self._send(appends[len(appends) // 2 :])
                return
            # Only the writer of a series knows whether a part of it is stored.
            _fail(appends, error if series else unwrap_token_error(error))
        else:
            for append, stored in zip(appends, results, strict=True):
                resolve(append.result, stored)

    async def _store(self, appends: list[Append]) -> list[Stored]:
        first = appends[0]
        if not first.message:
            # Without a producer, because the stream may already be closed.
            headers = {"stream-closed": "true", **_pin(first.series)}
            response = await self._connection.send(
                "POST",
                self._paths.flat,
                headers=headers,
                collect=True,
                author=self._author,
                keeps_token_error=True,
            )
            return [Stored(offset_of(response), response)]
        if first.content_type:
            return await self._store_as(first.content_type, appends)
        guess = self.content_type or (JSON_TYPE if first.message.needs_json else None)
        if guess:
            try:
                return await self._store_as(guess, appends)
            except (TypeError, UrsulaError) as error:
                if isinstance(error, UrsulaError) and error.code != "content_type_mismatch":
                    raise
        self.content_type = JSON_TYPE
        # If the token can only append, or the stream doesn't exist, the append explains that.
        with ignoring("forbidden", "unauthorized", "stream_not_found", "stream_gone"):
            head = await self._connection.send(
                "HEAD", self._paths.flat, collect=True, author=self._author
            )
            self.content_type = head.headers.get("content-type", JSON_TYPE)
        return await self._store_as(self.content_type or JSON_TYPE, appends)

    async def _store_as(self, content_type: str, appends: list[Append]) -> list[Stored]:
        first = appends[0]
        bodies = [append.message.encode(content_type) for append in appends if append.message]
        path, body = first.path or self._paths.flat, bodies[0]
        if is_json(content_type):
            body = json_array(bodies)
        elif len(bodies) > 1:
            path, body = self._paths.batch, b"".join(len(one).to_bytes(4) + one for one in bodies)
        headers = {"content-type": content_type, **_pin(first.series), **first.headers}
        if first.series:
            first.series.last_size = len(body)
        response = await self._post(path, headers, body, first)
        self.content_type = content_type
        if first.series:
            first.series.incarnation = response.headers.get("stream-incarnation")
        end = int(offset_of(response))
        # The server stores a comma after each JSON message.
        sizes = [len(one) + is_json(content_type) for one in bodies]
        # A repetition gets the stream's end, and others may have appended since.
        is_exact = response.status_code == 200
        start = str(first.headers.get("if-match")).strip('"')
        if not is_exact and start.isdecimal():
            # As the next `if_match`, that end would pass over their messages.
            end -= max(0, end - int(start) - sum(sizes)) % RECOVERY_STEP
        results = []
        for size in reversed(sizes):
            results.append(Stored(to_offset(end), response))
            end -= size * is_exact
        return results[::-1]

    async def _post(self, path: str, headers: Fields, body: bytes, first: Append) -> Response:
        if self._needs_epoch or self.was_deleted:
            self._begin_epoch()
        await self._confirm_last()
        numbers: Fields = {
            "producer-id": self._id,
            "producer-epoch": self._epoch,
            "producer-seq": self._sequence,
        }
        # Set in advance, because a signal can interrupt the blocking client at any line.
        self._needs_epoch = True
        fence_until, self._fence_until = self._fence_until, time.monotonic() + IN_FLIGHT_MAX
        try:
            response = await self._connection.send(
                "POST",
                path,
                headers={**headers, **numbers},
                body=body,
                collect=True,
                is_of_writer=first.series is not None,
                is_urgent=first.is_urgent,
                author=self._author,
                keeps_token_error=True,
            )
        except UrsulaError as error:
            if error.code in PROOFS:
                error.maybe_applied = False
            is_forgotten = error.code in FORGOTTEN and self._sequence > 0
            self._needs_epoch = is_forgotten or error.maybe_applied
            if not error.maybe_applied:
                self._fence_until = fence_until
            if not is_forgotten or error.maybe_applied:
                raise
        else:
            self._sequence += 1
            self._needs_epoch, self._fence_until = False, 0.0
            incarnation = response.headers.get("stream-incarnation")
            self._last = {"offset": offset_of(response), "incarnation": incarnation}
            return response
        return await self._post(path, headers, body, first)

    def _begin_epoch(self) -> None:
        """The next append must not look like a repetition of this one, or be overtaken by it."""
        self._epoch += 1
        self._sequence = 0
        self._is_sure = self._needs_epoch = self.was_deleted = False

    async def _confirm_last(self) -> None:
        if self._is_sure or not self._last:
            self._is_sure = True
            return
        lost_after = None
        with ignoring("forbidden", "unauthorized", *GONE):
            lost_after = await self._find_cut()
        self._is_sure = True
        if lost_after:
            self._last = None
            raise truncated(lost_after)

    async def _find_cut(self) -> str | None:
        """Returns where the stream was cut, if it has lost the last append."""
        try:
            head = await self._connection.send(
                "HEAD",
                self._paths.flat,
                query=self._last,
                author=self._author,
                keeps_token_error=True,
            )
        except UrsulaError as error:
            # A cache has passed it on as a GET, which refuses an offset beyond the tail.
            if error.status == 400 and error.offset:
                return error.offset
            raise
        cut: str | None = head.headers.get("stream-truncated-offset")
        return cut


class Producers:
    """The producers of the streams that were used last."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._known: OrderedDict[str, Producer] = OrderedDict()

    def of(self, paths: Paths) -> Producer:
        if paths.key not in self._known:
            if len(self._known) >= STREAMS_MAX:
                unused = next((key for key, one in self._known.items() if one.can_be_dropped), None)
                if unused:
                    del self._known[unused]
            self._known[paths.key] = Producer(self._connection, paths)
        self._known.move_to_end(paths.key)
        return self._known[paths.key]

    def note_deletion(self, paths: Paths) -> None:
        """The producer keeps its id, so that its next epoch fences the requests from before."""
        if producer := self._known.get(paths.key):
            producer.was_deleted = True


def _fail(appends: list[Append], error: Exception) -> None:
    for append in appends:
        if append.series:
            append.series.error = append.series.error or error
        reject(append.result, error)


def _may_be_of_one_user(one: Delay | None, other: Delay | None) -> bool:
    if not one or not other:
        return one is other
    are_known = one.token is other.token or (one.token.done() and other.token.done())
    return are_known and not is_other_user(one.found, other.found)


def _pin(series: Series | None) -> Fields:
    return {"stream-incarnation": series.incarnation if series else None}


def _concerns_message(error: Exception) -> bool:
    """Whether one message, or the size of all, may be the cause, and nothing was stored."""
    if isinstance(error, UrsulaError):
        return error.status in (400, 413) and not error.maybe_applied
    return isinstance(error, TypeError | UnicodeError)
