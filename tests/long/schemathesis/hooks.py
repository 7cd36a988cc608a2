"""Changes the requests of Schemathesis before they are sent. `../openapi_test.ts` runs it."""

import itertools
import os
import threading
import zlib

import requests
import schemathesis

SERVER = os.environ["SERVER_URL"]
# The only address that the server may be told to connect to.
MOCK = os.environ["MOCK_URL"]

JSON = {"Content-Type": "application/json"}
STREAMS = {"events": "application/json", "text": "text/plain", "bytes": "application/octet-stream"}
SUBSCRIPTION = {
    "type": "pull-wake",
    "pattern": "**",
    "wake_stream": "wakes",
    "concurrency": 2,
    "dead_letter_stream": "failures",
}
# Requests delete and close what the others need, so it is made again this often.
REQUESTS_PER_RESET = 25
# A response with signals only ends with its stream, so a slower request also causes a reset.
REQUEST_SECONDS_MAX = 0.5

session = requests.Session()
session.trust_env = False
calls = itertools.count()
timers = []


@schemathesis.hook
def before_call(_context, case, _kwargs):
    cancel_reset()
    pin_addresses(case)
    shorten_waits(case)
    if next(calls) % REQUESTS_PER_RESET == 0:
        reset()
    aim_at_data(case)
    timers.append(threading.Timer(REQUEST_SECONDS_MAX, reset))
    timers[-1].start()


@schemathesis.check
def error_code_is_described(_context, response, case):
    described = case.operation.definition.raw["responses"].get(str(response.status_code), {})
    is_own_method = response.request.method.lower() == case.operation.method.lower()
    if "x-error-codes" in described and response.content and is_own_method:
        code = response.json()["error"]["code"]
        assert code in described["x-error-codes"], f"the description lacks the error {code}"


def pin_addresses(case):
    """Applies to all operations, because a generated path can lead to another route."""
    body = case.body
    if isinstance(body, dict) and isinstance(body.get("webhook"), dict):
        if isinstance(body["webhook"].get("url"), str):
            case.body = {**body, "webhook": {**body["webhook"], "url": f"{MOCK}/webhook"}}
    elif not isinstance(body, dict) and "webhook" in repr(body):
        case.body = {}
    for name in list(case.headers or {}):
        if name.lower() == "upstream-url":
            case.headers[name] = f"{MOCK}/model"


def shorten_waits(case):
    for values in (case.query, case.body):
        if isinstance(values, dict) and "timeout_ms" in values:
            text = str(values["timeout_ms"])
            if text.isascii() and text.isdigit() and int(text) <= 60_000:
                values["timeout_ms"] = int(text) % 20


def aim_at_data(case):
    """Sends three of four requests to data that exists. Random names only ever get 404."""
    path = case.path_parameters or {}
    choice = zlib.crc32(repr((path, case.query, case.headers, case.body)).encode())
    if choice % 4 == 0:
        return
    names = {"bucket": "demo", "stream": list(STREAMS)[choice // 4 % len(STREAMS)], "id": "bot"}
    for name, value in names.items():
        if name in path:
            path[name] = value
    # With all its optional values, a request never gets past the first checks.
    kept = {one.name for one in (*case.operation.headers, *case.operation.query) if one.is_required}
    for values in (case.headers or {}, case.query or {}):
        for name in list(values):
            is_dropped = zlib.crc32(f"{choice} {name}".encode()) % 4 > 0
            if is_dropped and name not in kept and name.lower() != "content-type":
                del values[name]


def cancel_reset():
    while timers:
        timer = timers.pop()
        timer.cancel()
        timer.join()


def reset():
    session.put(f"{SERVER}/demo")
    session.put(f"{SERVER}/demo/wakes", headers=JSON)
    session.put(f"{SERVER}/demo/__ds/subscriptions/bot", json=SUBSCRIPTION)
    wide = {**SUBSCRIPTION, "wake_stream": "demo/wakes", "dead_letter_stream": "demo/failures"}
    session.put(f"{SERVER}/v1/stream/__ds/subscriptions/bot", json=wide)
    for name, content_type in STREAMS.items():
        url, headers = f"{SERVER}/demo/{name}", {"Content-Type": content_type}
        session.delete(url)
        first = session.put(url, headers=headers, data='{"key":"a"}')
        session.post(url, headers=headers, data='{"key":"b"}')
        if name == "text" and first.ok:
            session.put(f"{url}/snapshot/{first.headers['Stream-Next-Offset']}", data="a")
    session.put(f"{SERVER}/demo/events/fold", json={"builtin": "latest-by-key"})
