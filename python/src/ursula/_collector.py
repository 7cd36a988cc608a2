"""Collects the writes of many streams, because a request costs much more than the appends in it.

This replaces the transport for one attempt. Retries and failover remain with `_connection.py`.
"""

import time
from asyncio import Future
from contextvars import Context, copy_context

from ._http import Request, Response, Transport
from ._multi_write import Item, MultiWrite, partition
from ._tasks import (
    Semaphore,
    Timer,
    can_block,
    cancel_all,
    identity_of,
    new_future,
    resolve,
    runtime,
    sleep,
    spawn,
)

# All times are in seconds.
INTERVAL = 0.025
"""The time between multi-writes while writes keep coming. Readers wait half of it on average."""
BYPASS_MIN = 1.0
BYPASS_MAX = 300.0
"""How long to do without multi-writes after one has failed. The time doubles with each failure."""
ITEM_BYTES_MAX = 16 * 1024
"""Longer bodies gain little, and would delay the others."""
SINGLES_PER_SECOND = 300
"""The rate limit for writers' single requests, each of which takes a millisecond of CPU time."""
QUEUES_MAX = 256


class Collector:
    """Sends the writes of one client, together where that helps.

    Args:
        is_custom: Whether the transport is the program's. It may take credentials from context
            variables, so only callers with the same ones can share a request.
    """

    def __init__(self, transport: Transport, is_custom: bool) -> None:
        self._is_custom = is_custom
        self._transport = transport
        self._queues: dict[object, SendQueue] = {}
        self._turn = Semaphore(1)
        self._next_turn = 0.0

    async def send(
        self, request: Request, own: dict[str, str], *, is_of_writer: bool, is_urgent: bool
    ) -> Response:
        """Sends a request once.

        Args:
            own: Those of its headers that aren't the client's.
            is_of_writer: Whether it can be delayed, so that the next one carries more messages.
            is_urgent: Whether its caller waits with more to write.
        """
        if len(request.body or b"") > ITEM_BYTES_MAX:
            return await self._transport.send(request)
        queue = self._queue_for(request)
        if not queue.is_bypassed and not (queue.is_idle and can_block()):
            queue.add(item := Item(request, own, new_future()), is_urgent)
            if response := await item.response:
                return response
        try:
            queue.begin(id(request), 1)
            if is_of_writer:
                await self._wait_for_turn()
            return await self._transport.send(request)
        finally:
            queue.end(id(request))

    async def close(self) -> None:
        """Aborts the multi-writes whose items were all cancelled."""
        await cancel_all([task for queue in self._queues.values() for task in queue.abandoned()])

    def _queue_for(self, request: Request) -> SendQueue:
        context = copy_context() if self._is_custom else Context()
        key = request.node, request.headers.get("authorization"), identity_of(context)
        if key not in self._queues:
            if len(self._queues) >= QUEUES_MAX:
                # A queue that is still in use finishes its writes.
                del self._queues[next(iter(self._queues))]
            self._queues[key] = SendQueue(self._transport, context)
        return self._queues[key]

    async def _wait_for_turn(self) -> None:
        # A runtime that is late doesn't catch up, which would make it later.
        async with self._turn:
            if (early := self._next_turn - time.monotonic()) > 0:
                await sleep(early)
            self._next_turn = time.monotonic() + 1 / SINGLES_PER_SECOND


class SendQueue:
    """The writes with one node and token. Those that wait are sent together:

    - at once if there are no others, so that a lone writer never waits for a timer;
    - at once if as many wait as were recently open. These are loops that wait for their results,
      so no more can come;
    - at once if one is urgent and no request is in flight. Otherwise, one such loop among other
      writers would only get one append per `INTERVAL`;
    - otherwise `INTERVAL` after the last request, for each request in flight. So a slow server gets
      fewer connections, but a request that hangs doesn't stop the next ones.
    """

    def __init__(self, transport: Transport, context: Context) -> None:
        self._context = context
        self._transport = transport
        self._waiting: list[Item] = []
        self._in_flight: dict[int, int] = {}
        """For each request without a first result, the number of its items."""
        self._tasks: dict[Future[None], list[Item]] = {}
        self._peak = 0
        """The most items that were waiting or in flight since the timer last fired."""
        self._sent = 0.0
        self._timer: Timer | None = None
        self._bypass = 0.0
        self._bypass_end = 0.0

    @property
    def is_idle(self) -> bool:
        return not self._waiting and not self._in_flight

    @property
    def is_bypassed(self) -> bool:
        return time.monotonic() < self._bypass_end

    def add(self, item: Item, is_urgent: bool) -> None:
        self._waiting.append(item)
        count = len(self._waiting)
        if not self._in_flight and (is_urgent or count in (1, self._peak)):
            # Other calls at the same moment go along.
            runtime().call_soon(self._flush)
        elif not self._timer:
            self._set_timer()
        self._peak = max(self._peak, count + sum(self._in_flight.values()))

    def begin(self, request: int, items: int) -> None:
        self._in_flight[request] = items
        self._sent = time.monotonic()

    def end(self, request: int) -> None:
        if self._in_flight.pop(request, 0) and self._waiting and self._in_flight:
            self._set_timer()

    def abandoned(self) -> list[Future[None]]:
        tasks = self._tasks.items()
        return [task for task, items in tasks if all(item.response.done() for item in items)]

    def _set_timer(self) -> None:
        due = self._sent + INTERVAL * max(len(self._in_flight), 1)
        old, self._timer = self._timer, runtime().call_later(due - time.monotonic(), self._on_timer)
        if old:
            old.cancel()

    def _on_timer(self) -> None:
        self._peak = len(self._waiting) + sum(self._in_flight.values())
        self._flush()

    def _flush(self) -> None:
        if self._timer:
            self._timer.cancel()
        wanted = [item for item in self._waiting if not item.response.done()]
        self._waiting, self._timer = [], None
        for items in partition(wanted):
            if len(items) == 1 or self.is_bypassed:
                for item in items:
                    resolve(item.response, None)
                continue
            self.begin(id(items), len(items))
            self._tasks[task := spawn(self._send(items), self._context.copy())] = items
            task.add_done_callback(self._on_done)

    def _on_done(self, task: Future[None]) -> None:
        self.end(id(items := self._tasks.pop(task)))
        # Items are only left if the task was cancelled before it could send them.
        for item in items:
            resolve(item.response, None)

    async def _send(self, items: list[Item]) -> None:
        began = time.monotonic()
        if await MultiWrite(items, lambda: self.end(id(items))).send(self._transport):
            self._bypass = 0
        elif not self.is_bypassed:
            # Some proxies never respond for an unknown path, so each try costs a timeout.
            lost = time.monotonic() - began
            self._bypass = min(max(2 * self._bypass, 3 * lost, BYPASS_MIN), BYPASS_MAX)
            self._bypass_end = time.monotonic() + self._bypass
