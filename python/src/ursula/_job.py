"""Calls a handler with the events of one lease, and tells the server what became of them."""

import asyncio
import inspect
import logging
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any, TypeAlias, TypeVar

from ._cancellation import Cancellation, current
from ._connection import in_worker
from ._content import Paths
from ._decisions import GiveUp, RetryLater, report_on
from ._errors import GONE, UrsulaError, ignoring
from ._events import Answers, AsyncEvents, Output, Resolve, Target
from ._lease import Lease, Pending
from ._reader import Batch
from ._tasks import race, together

T = TypeVar("T")
AsyncHandler: TypeAlias = Callable[[AsyncEvents[T]], Awaitable[object]]

log = logging.getLogger("ursula")

DELETED = (*GONE, "offset_beyond_tail")
"""The stream, or these events, don't exist any more."""
SINGLES = 100
"""How many events come one by one in a later attempt. The failure may have been about any."""
END = 1.0
"""How many seconds a cancelled handler, or a cancelled job, can take to end."""


@dataclass(frozen=True, kw_only=True)
class Routine:
    """What a program wants done with events."""

    handler: AsyncHandler[Any]
    output: Output | None
    concurrency: int
    timeout: float | None
    cancel_on_delete: bool
    resolve: Resolve
    prefix: str = ""
    """The bucket, if the subscription has names within one."""
    is_stopping: Callable[[], bool] = lambda: False

    def __post_init__(self) -> None:
        if self.concurrency < 1:
            raise ValueError("concurrency must be 1 or more")


class EventFailedError(Exception):
    """One event can't be processed. The server knows that, and the others go on."""

    def __init__(
        self, stream: str, error: Exception, end: str | None, answers: Answers | None
    ) -> None:
        super().__init__(f"an event of {stream} has failed")
        self.error = error
        self.answers = answers
        self.report = report_on(error, end)


async def process(lease: Lease, routine: Routine) -> None:
    """Processes the events of a lease, extends it meanwhile, and ends it.

    Raises:
        EventFailedError: See there. Any other error concerns the whole worker.
    """
    waiting = iter(lease.streams)

    async def work() -> None:
        for pending in waiting:
            await _Job(lease, routine, pending).run()

    workers = range(min(routine.concurrency, len(lease.streams)))

    async def work_on_all() -> None:
        await together(*(work() for _ in workers))

    await lease.confirm()
    try:
        await race(work_on_all(), lease.keep())
    except EventFailedError as failure:
        with _noted(failure):
            reply = await lease.acknowledge(done=True, failed=failure.report)
            if reply.get("given_up") and failure.answers:
                await failure.answers.discard()
        # Waiting isn't an error.
        if failure.report.get("counts", True):
            raise
        return
    except asyncio.CancelledError:
        # Another worker can continue at once.
        with suppress(Exception):
            async with asyncio.timeout(END):
                await lease.acknowledge(done=True)
        raise
    except Exception as error:
        if not (isinstance(error, UrsulaError) and error.code == "FENCED"):
            # Without `concurrency`, the events would come again without a pause.
            is_apart = any(pending.attempt for pending in lease.streams)
            with _noted(error):
                await lease.acknowledge(done=is_apart)
        raise
    await lease.acknowledge(done=True)


class _Job:
    """The new events of one stream."""

    def __init__(self, lease: Lease, routine: Routine, pending: Pending) -> None:
        self._lease = lease
        self._routine = routine
        self._pending = pending
        self._input = routine.resolve(routine.prefix + pending.path)
        self._offset = pending.start
        self._cancellation = Cancellation(
            self._input._connection,
            self._input._paths,
            pending.incarnation,
            routine.cancel_on_delete,
        )
        self._target: Target | None = None
        self._answers: Answers | None = None
        self._is_single = pending.is_retry or (pending.attempt or 1) > 1
        """Whether to pass on events one by one, to find the one that fails."""
        self._single_to = pending.end if pending.is_retry else ""
        self._singles = SINGLES if self._is_single else 0
        self._is_begun = not self._is_single

    async def run(self) -> None:
        try:
            await self._answer_all()
        except Exception:
            if not self._cancellation.has_happened.is_set():
                raise
        if not self._cancellation.has_happened.is_set():
            return
        try:
            if self._answers:
                await self._answers.discard()
            if self._target:
                await self._target.remove_if_unused()
        except UrsulaError:
            log.exception(
                "the answer to the cancelled job in %s can't be deleted", self._input.name
            )

    async def _answer_all(self) -> None:
        while self._offset < self._pending.end and not self._routine.is_stopping():
            problem = None
            try:
                if await self._skip_answered():
                    continue
            except Exception as error:
                if not self._is_fault(error):
                    raise
                problem, self._is_single = error, True
            try:
                batch = await self._read()
            except UrsulaError as error:
                # Otherwise, one such message would end all workers.
                if error.code != "unreadable_message" or not self._is_fault(error):
                    raise
                if self._is_single:
                    raise EventFailedError(self._input.name, error, error.offset, None) from error
                self._is_single, self._single_to = True, error.offset or ""
                continue
            if not batch:
                self._cancellation.note_end()
                return
            is_cut_off_by_recovery = not batch.messages and batch.offset <= self._offset
            if is_cut_off_by_recovery or self._routine.is_stopping():
                return
            if not self._is_begun:
                # An event that ends its process at once would otherwise be tried for ever.
                await self._lease.acknowledge(done=False, begun=True)
                self._is_begun = True
            if problem:
                raise EventFailedError(self._input.name, problem, batch.offset, None)
            if await self._answer(batch):
                self._go_to(batch.offset)

    def _go_to(self, offset: str) -> None:
        self._lease.offsets[self._pending.path] = self._offset = offset
        self._singles -= 1
        if self._singles <= 0 and offset >= self._single_to:
            self._is_single = False

    async def _skip_answered(self) -> bool:
        """Finds the output. Returns whether an earlier worker has got further than it has said."""
        output, name = self._routine.output, self._input.name
        if output is None or self._target:
            return False
        if not self._cancellation.incarnation and (info := await self._input.info()):
            self._cancellation.incarnation = info.incarnation
        found = output(name) if callable(output) else output
        stream = self._routine.resolve(await found if isinstance(found, Awaitable) else found)
        # Events that are processed once more have a position of their own.
        path = Paths.of(f"{name}/{self._offset}" if self._pending.is_retry else name).flat
        self._target = await Target.find(stream, path, self._cancellation)
        answered, _, incarnation = self._target.position.partition("~")
        # The acknowledged offset can be higher, because an event that was given up has no answer.
        if incarnation != self._cancellation.incarnation or answered <= self._offset:
            return False
        self._go_to(answered)
        return True

    async def _read(self) -> Batch[Any] | None:
        size = 1 if self._is_single else None
        known = self._cancellation.incarnation
        reader = self._input._reader(
            {"start": self._offset, "incarnation": known, "max_bytes": size}
        )
        with ignoring(*DELETED):
            if batch := await reader.next():
                self._cancellation.incarnation = batch.incarnation
                return batch
        return None

    async def _answer(self, batch: Batch[Any]) -> bool:
        """Returns whether the events are processed. Otherwise, they have to be read again."""
        if not batch.messages and not batch.snapshot:
            return True
        is_of_handler = True
        try:
            answer = await self._call(batch)
            is_of_handler = False
            if not self._target:
                return True
            await self._cancellation.check()
            with ignoring("input_mismatch", "stream_not_found"):
                await self._target.store(answer, f"{batch.offset}~{self._cancellation.incarnation}")
                return True
            # Somebody else has stored an answer, or deleted the output.
            self._target = None
        except Exception as error:
            if self._pending.attempt is None and isinstance(error, RetryLater | GiveUp):
                message = "RetryLater and GiveUp need a subscription with concurrency"
                raise RuntimeError(message) from error
            is_one = len(batch.messages) < 2 and not any(type(m) is bytes for m in batch.messages)
            is_alone = self._is_single or is_one
            # Answers that are too long together can fit one by one.
            is_long = not is_of_handler and isinstance(error, UrsulaError) and error.status == 413
            if not (self._is_fault(error, is_of_handler) or (is_long and not is_alone)):
                raise
            # A handler that wants a pause must not be called again at once.
            if is_alone or isinstance(error, RetryLater):
                end = batch.offset if is_alone else None
                raise EventFailedError(self._input.name, error, end, self._answers) from error
            self._is_single, self._single_to = True, batch.offset
        return False

    def _is_fault(self, error: Exception, is_of_handler: bool = False) -> bool:
        """Whether an error only concerns the event, and not the server or this program."""
        if self._pending.attempt is None or self._cancellation.has_happened.is_set():
            return False
        if not isinstance(error, UrsulaError):
            return True
        # With an invalid token or a broken proxy, this program can't get the next events, either.
        is_lasting = error.code in ("unexpected_response", "upgrade_unfinished")
        is_of_worker = is_lasting or error.status in (401, 403)
        return not error.is_transient and (is_of_handler or not is_of_worker)

    async def _call(self, batch: Batch[Any]) -> object:
        self._answers = Answers(self._lease, self._routine.resolve, self._cancellation)
        events = AsyncEvents(
            stream=self._input.name,
            messages=list(batch.messages),
            offset=batch.offset,
            incarnation=batch.incarnation,
            snapshot=batch.snapshot,
            attempt=(self._pending.attempt or 1) if self._offset == self._pending.start else 1,
            _answers=self._answers,
        )
        task = asyncio.create_task(self._result_of(events))
        try:
            await race(
                asyncio.wait([task], timeout=self._routine.timeout),
                self._cancellation.has_happened.wait(),
                self._cancellation.watch(),
            )
        finally:
            task.add_done_callback(lambda _: task.cancelled() or task.exception())
            # A handler that ignores this must not hold up the worker.
            if is_late := task.cancel():
                await asyncio.wait([task], timeout=END)
        if self._cancellation.has_happened.is_set():
            await self._cancellation.check()
        if is_late:
            raise TimeoutError(f"the handler has not finished within {self._routine.timeout} s")
        if task.cancelled():
            raise RuntimeError("something other than the worker has cancelled the handler")
        return task.result()

    async def _result_of(self, events: AsyncEvents[Any]) -> object:
        current.set(self._cancellation)
        # A handler can use other tokens, whose refusal has to count as a failure of its event.
        in_worker.set(False)
        result = self._routine.handler(events)
        return check_result(await result if inspect.isawaitable(result) else result)


def check_result(result: object) -> object:
    """Refuses work that hasn't happened yet, because its events would count as processed."""
    if isinstance(result, Generator | AsyncGenerator):
        raise TypeError("a handler can't yield: return a list, or pass the generator to write()")
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("the handler has returned a coroutine: await it, with AsyncUrsula")
    return result


@contextmanager
def _noted(error: Exception) -> Iterator[None]:
    """Keeps a failure to tell the server from hiding the error that it was about."""
    try:
        yield
    except UrsulaError as other:
        error.add_note(f"Telling the server has failed, too: {other}")
