"""Runs the program's log handlers outside the scheduler: they can be slow, or use the client."""

import logging
import threading
from contextvars import copy_context

from ._reports import log
from ._scheduler import find_scheduler, holders
from ._tasks import PerRuntime, can_block
from ._threads import NoThreadError, Threads

FLUSH = 2.0
"""How many seconds a worker that has ended waits for its log records."""

_threads = PerRuntime(lambda: Threads("ursula log"))


def flush_log() -> None:
    find_scheduler().locked(_threads.get).wait_until_idle(FLUSH)


def _divert(record: logging.LogRecord) -> bool:
    if threading.get_ident() not in holders or can_block():
        return True
    context = copy_context()
    try:
        _threads.get().start(lambda: context.run(log.handle, record))
    except NoThreadError:
        return True
    return False


log.addFilter(_divert)
