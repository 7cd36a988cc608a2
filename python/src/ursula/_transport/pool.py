"""Keeps connections open between requests."""

from collections.abc import Callable

from .._http import NetworkError, OnData, Request, Response, Transport

IDLE_MAX = 256


class Pool:
    """As many connections as there are requests, so that waiting readers never hold up a write.

    The pool of httpcore checks all its connections for each request, which takes most of the CPU
    time once there are a hundred. So each connection has a transport of its own, a channel.
    """

    def __init__(self, open_channel: Callable[[str], Transport]) -> None:
        self._open = open_channel
        self._idle: dict[str, list[Transport]] = {}
        self._is_closed = False

    async def send(self, request: Request, on_data: OnData | None = None) -> Response:
        idle = self._idle.setdefault(request.node, [])
        channel = idle.pop() if idle else self._open(request.node)
        try:
            response = await channel.send(request, on_data)
        except BaseException as error:
            await channel.close()
            # After a sleep or a change of the network, each of the others would hang, too.
            while idle and isinstance(error, NetworkError):
                await idle.pop().close()
            raise
        if self._is_closed or len(idle) >= IDLE_MAX:
            await channel.close()
        else:
            idle.append(channel)
        return response

    async def close(self) -> None:
        self._is_closed = True
        for idle in list(self._idle.values()):
            while idle:
                await idle.pop().close()
