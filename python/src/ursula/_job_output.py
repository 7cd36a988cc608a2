"""The output for the events of one leased stream."""

from asyncio import CancelledError
from collections.abc import Awaitable
from typing import Any

from ._cancellation import Cancellation
from ._errors import StreamClosedError, UrsulaError, ignoring
from ._exits import exits_as_errors
from ._lease import Lease, Pending
from ._lineage import Present, original_offset
from ._output import Output, Resolve, Results, Target
from ._output_owner import Coverage, Owner, check_skip
from ._paths import Paths
from ._position import (
    Records,
    finished_offset,
    needs_records,
    position_to_store,
    read_records,
    since_offset,
)
from ._reports import log
from ._stream import AsyncStream


class UnfitResultsError(Exception):
    """Results don't fit the type of their output. `reason` is the error for the program."""

    def __init__(self, reason: Exception) -> None:
        super().__init__(reason)
        self.reason = reason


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
        self._since = ""
        """Where in the input the output's results begin, once this worker has stored some."""
        self._records: Records | None = None
        """Those of the input, if the claim's aren't enough."""
        self._target: Target | None = None
        """None before `open()`, and after somebody else has moved the position."""

    @property
    def is_open(self) -> bool:
        return self._target is not None

    async def open(self, offset: str) -> str | None:
        """Finds the output. Returns up to where it has results, if that is after `offset`.

        Raises:
            UrsulaError: `output_in_use` if those belong to another subscription or an unknown
                version of the input, or leave a gap.
        """
        with exits_as_errors(CancelledError, GeneratorExit):
            found = self._output(self._input.name) if callable(self._output) else self._output
            stream = await found if isinstance(found, Awaitable) else found
        target = await self._find(self._resolve(stream))
        self._records = None
        coverage = await self._coverage_of(target, offset)
        skips = coverage.end > offset
        if skips:
            await check_skip(self._job.connection, self._lease.subscription[1], coverage, offset)
            self._report_skip(target, coverage)
        # The last worker may have ended because it couldn't store the result.
        if self._pending.last_error:
            await target.check_permission()
        # One's own results can end before `offset` without a gap, because dead letters have none.
        has_gap = not coverage.end or (coverage.other_owner and coverage.end < offset)
        self._since = self._pending.start if has_gap else coverage.since
        end = await self._past_retries(target.stream, coverage.end) if skips else None
        self._target = target
        return end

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
        if await self._store_in(self._target, results, end):
            return True
        # If the output was deleted during the call, this saves its results even in a shutdown.
        self._target = await self._find(self._target.stream)
        is_new = not self._target.position.incarnation
        if is_new and await self._store_in(self._target, results, end):
            return True
        self._target = None
        return False

    async def remove_if_unused(self) -> None:
        """Call this for a cancelled job."""
        if self._target:
            await self._target.remove_if_unused()

    async def _past_retries(self, stream: AsyncStream[Any], offset: str) -> str:
        """A replaced subscription can end with dead letters, whose retries have results."""
        while not self._pending.is_retry and offset < self._pending.end:
            target = await self._find_retry(stream, offset)
            end = (await self._coverage_of(target, offset)).end
            if end <= offset:
                break
            offset = end
        return offset

    async def _find(self, stream: AsyncStream[Any]) -> Target:
        if self._pending.is_retry:
            return await self._find_retry(stream, self._pending.start)
        return await self._find_under(stream, "")

    async def _find_retry(self, stream: AsyncStream[Any], offset: str) -> Target:
        """A retry has its own position, under its original offset, which no copy changes."""
        original = original_offset(self._pending.lineage, offset)
        target = await self._find_under(stream, f"/{original}")
        if original == offset or target.position.incarnation:
            return target
        # Workers up to 0.7.0 have stored it under the present offset.
        older = await self._find_under(stream, f"/{offset}")
        return older if older.position.incarnation else target

    async def _find_under(self, stream: AsyncStream[Any], suffix: str) -> Target:
        path = Paths.of(self._input.name + suffix).flat
        earlier = [segment["incarnation"] for segment in self._pending.lineage]
        is_local = stream._connection.shares_node_with(self._input._connection)
        incarnations = [] if is_local else [*earlier, self._job.incarnation]
        return await Target.find(stream, path, self._job, incarnations, suffix)

    async def _store_in(self, target: Target, results: Results, end: str) -> bool:
        try:
            body = results.body_for(target.content_type)
        except Exception as error:
            raise UnfitResultsError(error) from None
        owner = Owner(*self._lease.subscription, self._since)
        position = position_to_store(self._claimed, self._records, end)
        with ignoring("input_mismatch", "stream_not_found"):
            await target.store(body, position, owner.format())
            return True
        return False

    @property
    def _claimed(self) -> Present:
        pending = self._pending
        return Present(self._job.incarnation, pending.end, pending.lineage, pending.recovery)

    async def _coverage_of(self, target: Target, start: str) -> Coverage:
        """`start` is the offset of the first waiting event."""
        stream = self._claimed
        if not self._records and needs_records(stream, target.position, start):
            records = await read_records(self._input._connection, self._input._paths)
            if records and records["incarnation"] == stream.incarnation:
                self._records = records
        end = finished_offset(stream, self._records, target.position, start)
        if end is None:
            raise UrsulaError(
                "output_in_use",
                f"{target.stream.name} has results from another version of {self._input.name}, so "
                f"it is unknown which events are finished (input {target.input_path}); "
                "see docs/reference/jobs.md#output-positions",
            )
        owner = Owner.parse(target.owner) if target.owner else Owner(*self._lease.subscription)
        return Coverage(
            input=self._input.name,
            output=target.stream.name,
            since=since_offset(stream, self._records, target.position, owner.since),
            end=end,
            other_owner=None if owner[:2] == self._lease.subscription else owner,
        )

    def _report_skip(self, target: Target, coverage: Coverage) -> None:
        """A position without an owner counts as one's own, but may be another subscription's."""
        pending = self._pending
        is_first = pending.attempt == 1 and not pending.is_retry and not pending.last_error
        # The copy of an output can be newer than that of the subscription.
        is_copied = target.position.incarnation != self._job.incarnation
        if not coverage.other_owner and (is_copied or not is_first):
            return
        why = (
            "a deleted subscription has stored them"
            if coverage.other_owner
            else "this is normal after a recovery or a replacement; "
            "otherwise, give each subscription its own output"
        )
        message = "skipped events of %s, because %s has their results already: %s"
        log.warning(message, coverage.input, coverage.output, why)
