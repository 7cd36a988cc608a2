"""The output for the events of one leased stream."""

from asyncio import CancelledError
from collections.abc import Awaitable
from typing import Any, NamedTuple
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


class Owner(NamedTuple):
    """The subscription that has last moved the position of an input."""

    bucket: str
    name: str
    since: str = ""
    """The offset in the input where the results begin. Empty for its start, or if it is unknown."""

    @staticmethod
    def parse(header: str) -> "Owner":
        return Owner(*map(unquote, header.split("/")))

    def format(self) -> str:
        parts = self if int(self.since or 0) > 0 else self[:2]
        return "/".join(quote(part, safe="") for part in parts)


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
        self.is_unfit = False
        """Whether the last `store()` has failed because its results don't fit the output's type."""
        self._since = ""
        """Where in the input the output's results begin, once this worker has stored some."""
        self._target: Target | None = None
        """None before `open()`, and after somebody else has moved the position."""

    @property
    def is_open(self) -> bool:
        return self._target is not None

    async def open(self, offset: str) -> str | None:
        """Finds the output. Returns up to where it has results, if that is after `offset`.

        Raises:
            UrsulaError: `output_in_use` if those belong to another subscription, or leave a gap.
        """
        if not self._job.incarnation and (info := await self._input.info()):
            self._job.incarnation = info.incarnation
        with exits_as_errors(CancelledError, GeneratorExit):
            found = self._output(self._input.name) if callable(self._output) else self._output
            stream = await found if isinstance(found, Awaitable) else found
        target = await self._find(self._resolve(stream))
        stored, _, incarnation = target.position.partition("~")
        is_same = incarnation == self._job.incarnation

        def translate(at: str) -> str:
            is_known = is_same or not at
            return at if is_known else inherited_offset(self._pending.lineage, incarnation, at)

        answered = translate(stored)
        owner = Owner.parse(target.owner) if target.owner else Owner(*self._lease.subscription)
        owner = owner._replace(since=translate(owner.since))
        is_rival = owner[:2] != self._lease.subscription
        # The acknowledged offset can be higher, because an event that was given up has no result.
        if answered > offset:
            if offset < owner.since:
                raise self._gap_error(target.stream.name, owner.since)
            if is_rival:
                await self._check_deleted(owner, target.stream.name)
            self._report_skip(target.stream.name, is_rival, is_same)
        # The last worker may have ended because it couldn't store the result.
        if self._pending.last_error:
            await target.check_permission()
        has_gap = not answered or (is_rival and answered < offset)
        self._since = self._pending.start if has_gap else owner.since
        end = await self._past_retries(target.stream, answered) if answered > offset else None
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
        self.is_unfit = False
        if not self._target:
            return False
        await self._job.check()
        if await self._store_in(self._target, results, end):
            return True
        # If the output was deleted during the call, this saves its results even in a shutdown.
        self._target = await self._find(self._target.stream)
        if self._target.position == "-1" and await self._store_in(self._target, results, end):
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
            end, _, incarnation = (await self._find(stream, offset)).position.partition("~")
            if incarnation != self._job.incarnation or end <= offset:
                break
            offset = end
        return offset

    async def _find(self, stream: AsyncStream[Any], retried: str | None = None) -> Target:
        """`retried` is the offset of a retried dead letter, which has a position of its own."""
        retried = self._pending.start if self._pending.is_retry else retried
        suffix = f"/{retried}" if retried else ""
        path = Paths.of(self._input.name + suffix).flat
        earlier = [segment["incarnation"] for segment in self._pending.lineage]
        is_local = stream._connection.shares_node_with(self._input._connection)
        incarnations = [] if is_local else [*earlier, self._job.incarnation]
        return await Target.find(stream, path, self._job, incarnations, suffix)

    async def _store_in(self, target: Target, results: Results, end: str) -> bool:
        self.is_unfit = True
        body = results.body_for(target.content_type)
        self.is_unfit = False
        owner = Owner(*self._lease.subscription, self._since)
        with ignoring("input_mismatch", "stream_not_found"):
            await target.store(body, f"{end}~{self._job.incarnation}", owner.format())
            return True
        return False

    def _gap_error(self, output: str, since: str) -> UrsulaError:
        """Results can't be stored before others, and skipping these events would lose them."""
        return UrsulaError(
            "output_in_use",
            f"{output} only has all results for {self._input.name} from offset {since} on, and "
            f"can't take earlier ones: give {self._lease.subscription[1]} its own output, which "
            "runs all its waiting events",
        )

    async def _check_deleted(self, rival: Owner, output: str) -> None:
        """A subscription only continues the results of another one if that is deleted."""
        if not await self._may_exist(rival.bucket, rival.name):
            return
        name, own = "/".join(filter(None, rival[:2])), self._lease.subscription[1]
        raise UrsulaError(
            "output_in_use",
            f"{output} has the results of the subscription {name} for {self._input.name}: "
            f"give {own} its own output, or delete {name} if {own} replaces it",
        )

    def _report_skip(self, output: str, is_inherited: bool, is_same: bool) -> None:
        """An older worker doesn't say whose results it stores, so any position may be wrong."""
        pending = self._pending
        is_first = pending.attempt == 1 and not pending.is_retry and not pending.last_error
        # The copy of an output can be newer than that of the subscription.
        if not is_inherited and not (is_same and is_first):
            return
        why = (
            "a deleted subscription has stored them"
            if is_inherited
            else "this is normal after a recovery or a replacement; "
            "otherwise, give each subscription its own output"
        )
        message = "skipped events of %s, because %s has their results already: %s"
        log.warning(message, self._input.name, output, why)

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
