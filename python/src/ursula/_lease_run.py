"""Processes one lease: keeps it, runs its streams, and acknowledges what became of them."""

import dataclasses
from asyncio import CancelledError
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from ._errors import UrsulaError
from ._isolation import SUSPECT_LEASES, isolation
from ._job import EventFailedError, Job, postponed
from ._lease import Lease, Pending
from ._reports import report
from ._routine import Routine
from ._tasks import clean_up, race, together

RELEASE = 1.0
"""How many seconds a cancelled worker tries to give its events back."""
LAST_ACK = 4.0
"""It tries longer if finished events would be repeated."""


async def process(lease: Lease, routine: Routine) -> None:
    """Processes the events of a lease, extends it meanwhile, and ends it.

    Raises:
        EventFailedError: See there. Any other error concerns the whole worker.
    """
    try:
        await _run_and_acknowledge(lease, routine)
    except CancelledError:
        # Another worker can continue at once.
        seconds = LAST_ACK if lease.offsets else RELEASE
        await clean_up(lease.acknowledge(done=True, failed=lease.failure), seconds)
        raise


async def _run_and_acknowledge(lease: Lease, routine: Routine) -> None:
    await lease.confirm()
    try:
        await race(_run_in_turn(lease, routine), lease.keep())
    except EventFailedError as failure:
        lease.failure = failure.report
        with _noted(failure):
            reply = await lease.acknowledge(done=True, failed=failure.report)
            if reply.get("given_up") and failure.answers:
                await failure.answers.discard()
        # Waiting isn't an error.
        if failure.report.get("counts", True) or failure.is_fatal:
            raise
        return
    except Exception as error:
        if not (isinstance(error, UrsulaError) and error.code == "FENCED"):
            # Without `concurrency`, the events would come again without a pause.
            is_apart = any(pending.attempt for pending in lease.streams)
            with _noted(error):
                await lease.acknowledge(done=is_apart)
        raise
    await lease.acknowledge(done=True)


async def _run_in_turn(lease: Lease, routine: Routine) -> None:
    suspect = next((one for one in lease.streams if one.lost_leases >= SUSPECT_LEASES), None)
    try:
        if suspect:
            await _isolate(lease, suspect, routine)
        else:
            await isolation.enter(lease, routine.is_stopping)
        await _run_streams(lease, routine)
    finally:
        isolation.leave(lease)


async def _isolate(lease: Lease, suspect: Pending, routine: Routine) -> None:
    """A suspect that can't get the process for itself goes back to the server."""
    reason = RuntimeError("it has lost its worker repeatedly, and waits for one that is idle")
    if not isolation.reserve(lease, f"{lease.subscription} {suspect.path} {suspect.start}"):
        raise postponed(suspect.path, reason, round(isolation.pause * 1000))
    if not await isolation.enter(lease, routine.is_stopping):
        raise postponed(suspect.path, reason)
    if not routine.is_stopping():
        message = (
            f"an event of {suspect.path} has lost its worker {suspect.lost_leases} times, so it "
            "runs alone: other jobs of this process wait"
        )
        report(UrsulaError("job_isolated", message))


async def _run_streams(lease: Lease, routine: Routine) -> None:
    waiting = iter(lease.streams)
    errors: list[Exception] = []
    own = dataclasses.replace(routine, is_stopping=lambda: bool(errors) or routine.is_stopping())

    async def work() -> None:
        try:
            for pending in waiting:
                await Job(lease, own, pending).run()
        except Exception as error:
            if lease.is_lost or not (routine.processor.is_per_event or own.is_stopping()):
                raise
            errors.append(error)

    await together(*(work() for _ in range(min(routine.concurrency, len(lease.streams)))))
    if errors:
        raise errors[0]


@contextmanager
def _noted(error: Exception) -> Iterator[None]:
    """Keeps a failure to tell the server from hiding the error that it was about."""
    try:
        yield
    except UrsulaError as other:
        with suppress(dataclasses.FrozenInstanceError):
            error.add_note(f"Telling the server has failed, too: {other}")
