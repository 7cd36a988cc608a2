"""The output for the events of one leased stream."""

from asyncio import CancelledError
from collections.abc import Awaitable
from typing import Any
from urllib.parse import quote, unquote

from ._cancellation import Cancellation
from ._errors import StreamClosedError, UrsulaError, ignoring
from ._exits import exits_as_errors
from ._lease import Lease, Pending
from ._lineage import inherited_offset
from ._output import Output, Resolve, Results, Target
from ._paths import Paths, subscription_path
from ._reports import log
from ._stream import AsyncStream


class JobOutput:
    """Finds an output, and stores results in it."""

    def __init__(
        self,
        output: Output,
        resolve: Resolve,
        lease: Lease,
        pending: Pending,
        input: AsyncStream[Any],
        job: Cancellation,
    ) -> None:
        self._output = output
        self._resolve = resolve
        self._lease = lease
        self._pending = pending
        self._input = input
        self._job = job
        self._target: Target | None = None
        """None before `open()`, and after somebody else has moved the position."""

    @property
    def is_open(self) -> bool:
        return self._target is not None

    async def open(self, offset: str) -> str | None:
        """Finds the output. Returns up to where it has results, if that is after `offset`.

        Raises:
            UrsulaError: `output_in_use` if those belong to another subscription.
        """
        if not self._job.incarnation and (info := await self._input.info()):
            self._job.incarnation = info.incarnation
        with exits_as_errors(CancelledError, GeneratorExit):
            found = self._output(self._input.name) if callable(self._output) else self._output
            stream = await found if isinstance(found, Awaitable) else found
        target = await self._find(self._resolve(stream))
        answered, _, incarnation = target.position.partition("~")
        is_own = incarnation == self._job.incarnation
        if not is_own:
            answered = inherited_offset(self._pending.lineage, incarnation, answered)
        # The acknowledged offset can be higher, because an event that was given up has no result.
        if answered > offset:
            await self._check_owner(target, is_own)
        self._target = target
        return answered if answered > offset else None

    def check_writable(self) -> None:
        """Call this before the handler."""
        if self._target and self._target.is_closed:
            message = f"the output {self._target.stream.name} is closed"
            raise StreamClosedError("stream_closed", message, status=409)

    def results_of(self, returned: object) -> Results:
        return Results(returned, self._target.stream.by_alias if self._target else None)

    async def store(self, results: Results, end: str) -> bool:
        """Stores the results up to an offset. Returns False if it has to be opened again."""
        if not self._target:
            return False
        await self._job.check()
        owner = "/".join(quote(part, safe="") for part in self._lease.subscription)
        position = f"{end}~{self._job.incarnation}"
        with ignoring("input_mismatch", "stream_not_found"):
            await self._target.store(results, position, owner)
            return True
        # If the output was deleted during the call, this saves its results even in a shutdown.
        self._target = await self._find(self._target.stream)
        if self._target.position == "-1":
            with ignoring("input_mismatch", "stream_not_found"):
                await self._target.store(results, position, owner)
                return True
        self._target = None
        return False

    async def remove_if_unused(self) -> None:
        """Call this for a cancelled job."""
        if self._target:
            await self._target.remove_if_unused()

    async def _find(self, stream: AsyncStream[Any]) -> Target:
        # Events that are processed once more have a position of their own.
        suffix = f"/{self._pending.start}" if self._pending.is_retry else ""
        path = Paths.of(self._input.name + suffix).flat
        earlier = [segment["incarnation"] for segment in self._pending.lineage]
        is_local = stream._connection.shares_node_with(self._input._connection)
        incarnations = [] if is_local else [*earlier, self._job.incarnation]
        return await Target.find(stream, path, self._job, incarnations, suffix)

    async def _check_owner(self, target: Target, is_own: bool) -> None:
        """Events are only skipped for their own results, or those of a deleted subscription."""
        pending, output = self._pending, target.stream.name
        cause = "this is normal after a recovery; otherwise, give each subscription its own output"
        if target.owner:
            bucket, _, name = map(unquote, target.owner.partition("/"))
            if (bucket, name) == self._lease.subscription:
                return
            if await self._may_exist(bucket, name):
                rival = f"{bucket}/{name}" if bucket else name
                raise UrsulaError(
                    "output_in_use",
                    f"{output} has the results of the subscription {rival} for {self._input.name}: "
                    f"give {self._lease.subscription[1]} its own output, or delete {rival} to "
                    "continue where that has stopped",
                )
            cause = "a deleted subscription has stored them"
        # Without an owner, the results of an earlier attempt look like those of another one.
        elif not is_own or pending.attempt != 1 or pending.is_retry or pending.last_error:
            return
        message = "skipped events of %s, because %s has their results already: %s"
        log.warning(message, self._input.name, output, cause)

    async def _may_exist(self, bucket: str, name: str) -> bool:
        try:
            path = subscription_path(name, bucket)
            await self._job.connection.send("GET", path, query={"limit": 0})
        except UrsulaError as error:
            if error.code == "SUBSCRIPTION_NOT_FOUND":
                return False
            if error.status != 403:
                raise
        return True
