"""Runs the commands of `tests/contract/protocol.ts` in a mode of `contract_clients.py`."""

import asyncio
import json
import logging
import sys
import threading
from dataclasses import asdict, dataclass, field
from datetime import timedelta
from typing import Any

from contract_clients import (
    IS_ASYNC,
    MODE,
    Cancelled,
    Event,
    Running,
    callback,
    collect,
    done,
    finish,
    source_of,
)
from contract_jobs import Reports, on_report, run_on_subscription, run_webhook

from ursula import (
    AsyncBucket,
    AsyncCachedToken,
    AsyncEvents,
    AsyncStream,
    AsyncUrsula,
    CachedToken,
    Ursula,
    UrsulaError,
)

type Json = dict[str, Any]

FEATURES = [
    "aggregates",
    "bulk deletes",
    "forks",
    "listings",
    "multi-writes",
    "scheduled messages",
    "state readers",
    "timed waits",
    "workers",
]
if MODE != "threads":
    FEATURES.append("call control")
Client: Any = AsyncUrsula if IS_ASYNC else Ursula
Cache: Any = AsyncCachedToken if IS_ASYNC else CachedToken
writing = threading.Lock()
INITIAL: Json = {"version": 1, "seen": []}


@dataclass
class Call:
    id: int
    resumed: asyncio.Event = field(default_factory=Event)
    stop: asyncio.Event = field(default_factory=Event)
    task: Running = field(init=False)

    def write(self, **fields: object) -> None:
        with writing:
            print(json.dumps({"id": self.id, **fields}, default=bytes.decode), flush=True)


class LoginDownError(Exception):
    pass


@dataclass
class Token:
    value: str
    calls: int = 0

    async def get(self) -> str | None:
        self.calls += 1
        if self.value == "throw":
            raise LoginDownError("the login is down")
        if self.value == "hang":
            await done(Event().wait())
        return None if self.value == "none" else self.value


class Driver:
    client: AsyncUrsula
    token: Token
    cache: AsyncCachedToken

    def __init__(self) -> None:
        self.calls: dict[int, Call] = {}
        self.streams: dict[str, AsyncStream[Any]] = {}

    def start(self, command: Json) -> None:
        call = self.calls[command["id"]] = Call(command["id"])
        call.task = Running(self.answer(command, call))

    async def answer(self, command: Json, call: Call) -> None:
        call.write(outcome=await self.outcome_of(command, call))
        del self.calls[call.id]

    async def outcome_of(self, command: Json, call: Call) -> Json:
        on_report.set(lambda code: call.write(event={"report": code}))
        try:
            return {"value": await self.run(command, call)}
        except UrsulaError as error:
            details: Json = {"code": error.code, "maybeApplied": error.maybe_applied}
            if error.left:
                left = [stream.name for stream in error.left]
                details["deletion"] = {"deleted": error.deleted, "left": left}
            return {"error": {"kind": "client", "message": str(error), **details}}
        except LoginDownError as error:
            details = {"isTokenError": True, "maybeApplied": False}
            return {"error": {"kind": "client", "message": repr(error), **details}}
        except Cancelled:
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
                others = [other for other in list(self.calls.values()) if other is not call]
                for other in others:
                    other.task.cancel()
                # Threads end with their next request.
                if MODE != "threads":
                    for other in others:
                        await other.task.result()
                await done(getattr(self.client, "aclose" if IS_ASYNC else "close")())
                self.streams.clear()
            case "setToken":
                self.token.value, self.token.calls = command["token"], 0
            case "clearToken":
                self.cache.clear()
            case "tokenCalls":
                return self.token.calls
            case "cancel":
                if found := self.calls.get(command["call"]):
                    found.task.cancel()
            case "resume":
                self.calls[command["call"]].resumed.set()
            case "stop":
                self.calls[command["call"]].stop.set()
            case "together":
                return await self.run_together(command["commands"], call)
            case "work":
                await self.work(command)
            case "webhook":
                return await run_webhook(self.client, command)
            case "createWith":
                content_type = "application/octet-stream" if command.get("bytes") else None
                new = self.client.stream(command["stream"], content_type=content_type)
                messages, source = command["messages"], command.get("forkOf")
                return await done(new.create(messages=messages, fork_of=source))
            case _ if "bucket" in command:
                return await run_on_bucket(self.client.bucket(command["bucket"]), command)
            case _ if "subscription" in command:
                return await run_on_subscription(self.client, command, call.stop)
            case _:
                name = command["stream"]
                stream = self.streams.setdefault(name, self.client.stream(name))
                return await run_on_stream(stream, command, call)
        return None

    async def run_together(self, commands: list[Json], call: Call) -> list[Json]:
        tasks: list[Running] = []
        for index, command in enumerate(commands):
            # Calls of different threads have no order.
            if (
                MODE == "threads"
                and index
                and command.get("stream") == commands[index - 1].get("stream")
            ):
                await tasks[-1].result()
            tasks.append(Running(self.outcome_of(command, call)))
        return [await task.result() for task in tasks]

    async def work(self, command: Json) -> None:
        output = command["output"]
        if other := command.get("outputClient"):
            output = Client(other["url"], token=other["token"]).stream(output)

        async def write(events: AsyncEvents[object]) -> None:
            await done(events.write(output, events.messages))

        subscription = self.client.subscription(command["subscription"])
        if command.get("writes"):
            await done(subscription.work(callback(write)))
        else:
            await done(subscription.work(callback(echo), output=output))

    def connect(self, settings: Json) -> None:
        self.token = Token(settings["token"])
        function = callback(self.token.get)
        if settings.get("cachesToken"):
            function = self.cache = Cache(function)
        self.client = Client(
            settings["urls"],
            token=function if settings.get("tokenFunction") else self.token.value,
            retry_for=timedelta(milliseconds=settings.get("retryMs", 30_000)),
        )


async def run_on_bucket(bucket: AsyncBucket, command: Json) -> object:
    match command["op"]:
        case "configure":
            seconds = command.get("defaultTtlSeconds")
            ttl = None if seconds is None else timedelta(seconds=seconds)
            await done(bucket.create(default_ttl=ttl, folder_quota=command.get("folderQuota")))
        case "setQuota":
            await done(bucket.set_quota(command["folder"], command["quota"]))
        case "list":
            return [stream.name for stream in await collect(bucket.streams())]
        case "deleteStreams":
            await done(bucket.delete_streams(""))
        case "usage":
            return asdict(await done(bucket.usage(command["folder"])))
        case unknown:
            raise NotImplementedError(unknown)
    return None


async def run_on_stream(stream: AsyncStream[Any], command: Json, call: Call) -> object:
    match command["op"]:
        case "create" | "close" | "delete" as method:
            await done(getattr(stream, method)())
        case "retain":
            age = command.get("maxAgeSeconds")
            max_age = timedelta(seconds=age) if isinstance(age, int) else age
            await done(stream.retain(max_age=max_age, max_bytes=command.get("maxBytes")))
        case "append":
            return await done(
                stream.append(
                    command["message"],
                    if_match=command.get("ifMatch"),
                    seq=command.get("seq"),
                    incarnation=command.get("incarnation"),
                )
            )
        case "appendAtomically":
            messages = command["messages"]
            return await done(
                stream.append_batch(
                    messages, if_match=command["ifMatch"], incarnation=command.get("incarnation")
                )
            )
        case "storeNumber":
            value = {"order": {"total": [1, float(command["number"])]}}
            if "offset" in command:
                await done(stream.publish_snapshot(value, command["offset"]))
            else:
                await done(stream.append(value))
        case "loop":
            await loop(stream, command, call)
        case "appendSource":
            await done(stream.extend(source_of(command["messages"], command.get("fails", False))))
        # Only `read()` can be told that the program builds a state from the beginning.
        case "read" if command.get("snapshots") and "from" not in command:
            await loop(stream, {**command, "onGap": True}, call)
        case "read":
            await read(stream, command, call)
        case "load":
            loading = stream.load(add_seen, INITIAL, accepts=lambda state: state["version"] == 1)
            return asdict(await done(loading))
        case "end":
            return (await done(stream.info() if command["of"] == "info" else stream.last(1))).offset
        case "last":
            return (await done(stream.last(command["count"]))).messages
        case "state":
            return (await done(stream.state(lenient=command.get("lenient", False)))).state
        case "setFold":
            builtin = command.get("builtin", "json-merge-patch")
            replace, discard = command.get("replace", False), command.get("discardState", False)
            await done(stream.set_fold(builtin, replace=replace, discard_state=discard))
        case "publishSnapshot" | "saveCheckpoint" as op:
            put = stream.publish_snapshot if op == "publishSnapshot" else stream.save_checkpoint
            state, offset = command["state"], command["offset"]
            return await done(put(state, offset, incarnation=command.get("incarnation")))
        case "deleteCheckpoint":
            return await done(stream.delete_checkpoint())
        case "pendingSnapshot":
            return (await done(stream.info())).pending_snapshot_offset
        case "schedule":
            await done(
                stream.schedule(
                    command["message"],
                    timedelta(hours=1),
                    key=command["key"],
                    if_match=command.get("ifMatch"),
                )
            )
        case "waiting":
            return [one.key for one in await collect(stream.waiting())]
        case "unschedule":
            return await done(stream.cancel(command["key"]))
        case unknown:
            raise NotImplementedError(unknown)
    return None


def add_seen(state: Json, message: object) -> Json:
    state["seen"].append(message)
    return state


async def loop(stream: AsyncStream[Any], settings: Json, call: Call) -> None:
    def emit(**fields: object) -> None:
        batch = {"messages": [], "offset": "", "skipped": False, "snapshot": None, **fields}
        call.write(event={"batch": batch})

    messages: Any = stream.read(
        start=settings.get("from"),
        live=False,
        max_bytes=settings.get("maxBytes"),
        on_snapshot=(lambda state: emit(snapshot=state)) if settings.get("snapshots") else None,
        on_gap=(lambda: emit(skipped=True)) if settings.get("onGap") else None,
    )
    if IS_ASYNC:
        async for message in messages:
            emit(messages=[message])
    else:
        for message in messages:
            emit(messages=[message])


async def read(stream: AsyncStream[Any], settings: Json, call: Call) -> None:
    timeout = timedelta(milliseconds=settings["timeoutMs"]) if "timeoutMs" in settings else None
    batches: Any = stream.batches(
        timeout=None if IS_ASYNC else timeout,
        start=settings.get("from"),
        live=settings.get("live", True),
        max_bytes=settings.get("maxBytes"),
        on_wait=lambda reason: call.write(event={"wait": reason and reason.code}),
    )
    count = 0
    while count != settings.get("stopAfter"):
        try:
            if IS_ASYNC:
                async with asyncio.timeout(timeout.total_seconds() if timeout else None):
                    batch = await anext(batches)
            else:
                batch = next(batches)
        except StopIteration, StopAsyncIteration:
            return
        except TimeoutError:
            call.write(event={"timeout": True})
            continue
        fields = {"messages": batch.messages, "offset": batch.offset, "skipped": batch.skipped}
        call.write(event={"batch": {**fields, "snapshot": batch.snapshot and batch.snapshot.state}})
        count += 1
        if count == settings.get("pauseAfter"):
            await done(call.resumed.wait())


async def echo(events: AsyncEvents[object]) -> list[object]:
    return events.messages


async def next_line() -> Any:
    read = sys.stdin.buffer.readline
    if MODE == "gevent":
        return sys.modules["gevent"].get_hub().threadpool.apply(read)
    return await asyncio.to_thread(read) if IS_ASYNC else read()


async def main() -> None:
    logging.getLogger("ursula").addHandler(Reports())
    driver = Driver()
    while line := await next_line():
        driver.start(json.loads(line))


if __name__ == "__main__":
    (asyncio.run if IS_ASYNC else finish)(main())
