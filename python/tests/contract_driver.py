"""Runs the commands of `tests/contract/protocol.ts` with the client for asyncio."""

import asyncio
import json
import logging
import ssl
import sys
from collections.abc import AsyncIterator
from dataclasses import asdict, dataclass, field
from datetime import timedelta
from typing import Any, TypeAlias

from contract_jobs import Reports, on_report, run_on_subscription, run_webhook

from ursula import AsyncBucket, AsyncEvents, AsyncStream, AsyncUrsula, UrsulaError

Json: TypeAlias = dict[str, Any]

FEATURES = ["call control", "timed waits", "workers"]


@dataclass
class Call:
    id: int
    resumed: asyncio.Event = field(default_factory=asyncio.Event)
    stop: asyncio.Event = field(default_factory=asyncio.Event)
    task: asyncio.Task[Json] = field(init=False)

    def write(self, **fields: object) -> None:
        print(json.dumps({"id": self.id, **fields}, default=bytes.decode), flush=True)


@dataclass
class Token:
    value: str
    calls: int = 0

    async def get(self) -> str:
        self.calls += 1
        if self.value == "throw":
            raise RuntimeError("the login is down")
        if self.value == "hang":
            await asyncio.Event().wait()
        return self.value


class Driver:
    client: AsyncUrsula
    token: Token

    def __init__(self) -> None:
        self.calls: dict[int, Call] = {}
        self.streams: dict[str, AsyncStream[Any]] = {}

    def start(self, command: Json) -> None:
        call = self.calls[command["id"]] = Call(command["id"])
        call.task = asyncio.create_task(self.outcome_of(command, call))
        call.task.add_done_callback(lambda t: self.calls.pop(call.id).write(outcome=t.result()))

    async def outcome_of(self, command: Json, call: Call) -> Json:
        on_report.set(lambda code: call.write(event={"report": code}))
        try:
            return {"value": await self.run(command, call)}
        except UrsulaError as error:
            details = {"code": error.code, "maybeApplied": error.maybe_applied}
            return {"error": {"kind": "client", "message": str(error), **details}}
        except asyncio.CancelledError:
            return {"error": {"kind": "cancelled", "message": ""}}
        except Exception as error:
            return {"error": {"kind": "other", "message": repr(error)}}

    async def run(self, command: Json, call: Call) -> object:
        match command["op"]:
            case "features":
                return FEATURES
            case "connect":
                self.connect(command)
            case "reset":
                others = [other.task for other in self.calls.values() if other is not call]
                for task in others:
                    task.cancel()
                await asyncio.gather(*others)
                await self.client.aclose()
                self.streams.clear()
            case "setToken":
                self.token.value, self.token.calls = command["token"], 0
            case "tokenCalls":
                return self.token.calls
            case "cancel":
                if other := self.calls.get(command["call"]):
                    other.task.cancel()
            case "resume":
                self.calls[command["call"]].resumed.set()
            case "stop":
                self.calls[command["call"]].stop.set()
            case "together":
                return await asyncio.gather(
                    *(self.outcome_of(c, call) for c in command["commands"])
                )
            case "work":
                subscription = self.client.subscription(command["subscription"])
                await subscription.work(echo, output=command["output"])
            case "webhook":
                await run_webhook(self.client, command)
            case _ if "bucket" in command:
                return await run_on_bucket(self.client.bucket(command["bucket"]), command)
            case _ if "subscription" in command:
                return await run_on_subscription(self.client, command, call.stop)
            case _:
                name = command["stream"]
                stream = self.streams.setdefault(name, self.client.stream(name))
                return await run_on_stream(stream, command, call)
        return None

    def connect(self, settings: Json) -> None:
        self.token = Token(settings["token"])
        self.client = AsyncUrsula(
            settings["urls"],
            token=self.token.get if settings.get("tokenFunction") else self.token.value,
            retry_for=timedelta(milliseconds=settings.get("retryMs", 30_000)),
            # Loading the system's certificates takes longer than most scenarios.
            tls=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT),
        )


async def run_on_bucket(bucket: AsyncBucket, command: Json) -> object:
    match command["op"]:
        case "configure":
            seconds = command.get("defaultTtlSeconds")
            ttl = None if seconds is None else timedelta(seconds=seconds)
            await bucket.create(default_ttl=ttl, folder_quota=command.get("folderQuota"))
        case "setQuota":
            await bucket.set_quota(command["folder"], command["quota"])
        case "usage":
            return asdict(await bucket.usage(command["folder"]))
        case unknown:
            raise NotImplementedError(unknown)
    return None


async def run_on_stream(stream: AsyncStream[Any], command: Json, call: Call) -> object:
    match command["op"]:
        case "create" | "close" | "delete" as method:
            await getattr(stream, method)()
        case "append":
            return await stream.append(
                command["message"], if_match=command.get("ifMatch"), seq=command.get("seq")
            )
        case "appendSource":
            await stream.extend(source_of(command))
        case "read":
            await read(stream, command, call)
        case "last":
            return (await stream.last(command["count"])).messages
        case "state":
            return (await stream.state()).state
        case unknown:
            raise NotImplementedError(unknown)
    return None


async def read(stream: AsyncStream[Any], settings: Json, call: Call) -> None:
    batches = stream.batches(
        start=settings.get("from"),
        live=settings.get("live", True),
        max_bytes=settings.get("maxBytes"),
        on_wait=lambda reason: call.write(event={"wait": reason and reason.code}),
    )
    timeout = settings["timeoutMs"] / 1000 if "timeoutMs" in settings else None
    count = 0
    while count != settings.get("stopAfter"):
        try:
            async with asyncio.timeout(timeout):
                batch = await anext(batches)
        except StopAsyncIteration:
            return
        except TimeoutError:
            call.write(event={"timeout": True})
            continue
        fields = {"messages": batch.messages, "offset": batch.offset, "skipped": batch.skipped}
        call.write(event={"batch": {**fields, "snapshot": batch.snapshot and batch.snapshot.state}})
        count += 1
        if count == settings.get("pauseAfter"):
            await call.resumed.wait()


async def source_of(command: Json) -> AsyncIterator[object]:
    for message in command["messages"]:
        yield message
        await asyncio.sleep(0.005)
    if command.get("fails"):
        raise RuntimeError("the source has failed")


async def echo(events: AsyncEvents[object]) -> list[object]:
    return events.messages


async def main() -> None:
    logging.getLogger("ursula").addHandler(Reports())
    driver = Driver()
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        driver.start(json.loads(line))


if __name__ == "__main__":
    asyncio.run(main())
