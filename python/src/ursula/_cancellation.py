"""Notices that a job is cancelled: somebody other than its handler has deleted its stream."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar

from ._connection import Connection
from ._errors import JobCancelledError, StreamNotFoundError, UrsulaError
from ._paths import Paths
from ._tasks import Flag, sleep

INTERVAL = 1.0
"""In seconds. Shorter jobs cost no request."""

current: ContextVar[Cancellation | None] = ContextVar("ursula_job", default=None)
"""Tells a handler's own requests from others of the same program, such as those of a web route."""


class Cancellation:
    """Watches the stream whose events a worker processes.

    Attributes:
        connection: The worker's own.
        incarnation: The one that has the events.
    """

    def __init__(
        self, connection: Connection, paths: Paths, incarnation: str, is_enabled: bool
    ) -> None:
        self.incarnation = incarnation
        self.has_happened = Flag()
        self.connection = connection
        self._paths = paths
        self._is_exempt = not is_enabled
        self._deleting = 0
        self._deletions = 0
        """How often the handler has deleted a stream with this name, perhaps on another server."""
        self._survived = 0
        """How many of these deletions the job's stream is known to have survived."""
        self._has_ttl = False

    async def watch(self) -> None:
        while True:
            await sleep(INTERVAL)
            # An outage cancels nothing.
            with suppress(Exception):
                await self.check()

    async def check(self) -> None:
        deletions = self._deletions
        if not self._is_exempt and not self.has_happened.is_set() and await self._is_gone():
            self.note_end()
        else:
            self._survived = max(self._survived, deletions)
        if self.has_happened.is_set():
            raise JobCancelledError("job_cancelled", "the stream of this job was deleted")

    def note_end(self) -> None:
        self._is_exempt |= self._deletions > self._survived
        if not self._is_exempt and not self._deleting:
            self.has_happened.set()

    async def _is_gone(self) -> bool:
        # Only a read starts a TTL again, and a stream must not expire because its job takes long.
        method, query = ("GET", {"offset": "now"}) if self._has_ttl else ("HEAD", None)
        try:
            response = await self.connection.send(
                method, self._paths.flat, query=query, collect=not self._has_ttl
            )
        except StreamNotFoundError:
            return True
        self._has_ttl |= "stream-ttl" in response.headers
        found = response.headers.get("stream-incarnation")
        return bool(found and found != self.incarnation)


@contextmanager
def deleting(paths: Paths) -> Iterator[None]:
    """Marks a request that deletes or replaces a stream. A handler may do that with its own."""
    job = current.get()
    if not job or job._paths.key != paths.key:
        yield
        return
    job._deleting += 1
    may_land_later = True
    try:
        yield
        # The next check shows whether it was the job's stream.
        job._deletions += 1
        may_land_later = False
    except UrsulaError as error:
        # If there was nothing to delete, somebody else was faster.
        may_land_later = error.maybe_applied
        raise
    finally:
        job._is_exempt |= may_land_later
        job._deleting -= 1
