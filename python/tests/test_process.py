"""The clients neither disturb the loop, executor and signals of their process, nor need them."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from programs import run

from ursula import AsyncUrsula, Ursula


def test_simple_calls_need_no_thread_or_event_loop(guarded_url: str, bucket: str) -> None:
    program = """
        import asyncio, sys, threading
        from ursula import Ursula
        asyncio.BaseEventLoop.__init__ = None
        stream = Ursula(sys.argv[1], token="owner").stream(sys.argv[2])
        stream.create()
        stream.append("tea")
        stream.close()
        print(*stream.read(), threading.active_count())
    """
    assert run(program, guarded_url, f"{bucket}/a") == "tea 1\n"


def test_both_clients_work_in_a_loop_with_a_full_executor(guarded_url: str, bucket: str) -> None:
    async def notebook() -> list[int]:
        loop, release = asyncio.get_running_loop(), threading.Event()
        loop.set_default_executor(ThreadPoolExecutor(1))
        loop.run_in_executor(None, release.wait)
        try:
            with Ursula(guarded_url, token=lambda: "owner") as plain:
                stream = plain.stream(f"{bucket}/a")
                stream.create()
                stream.extend(range(2))
                async with AsyncUrsula(guarded_url, token=lambda: "owner") as client:
                    await client.stream(stream.name).append(2)
                return list(stream.read(live=False))
        finally:
            release.set()

    assert asyncio.run(notebook()) == [0, 1, 2]


def test_a_listing_outlasts_the_loop_in_which_it_began(plain: Ursula, bucket: str) -> None:
    for name in "ab":
        plain.stream(f"{bucket}/{name}").create()
    listing = plain.bucket(bucket).streams()

    async def first() -> str:
        return next(listing).name

    assert [asyncio.run(first()), next(listing).name] == [f"{bucket}/a", f"{bucket}/b"]


@pytest.mark.parametrize("when", ["atexit", "no threads", "late thread"])
def test_the_client_works_at_shutdown(guarded_url: str, bucket: str, when: str) -> None:
    program = """
        import atexit, sys, threading
        from ursula import Ursula
        stream = Ursula(sys.argv[1], token=lambda: "owner").stream(sys.argv[2])
        def save():
            stream.create()
            stream.append("a")
            stream.extend(iter("bc"))
            print(*stream.read(live=False))
        def refuse(_):
            raise RuntimeError("can't create new thread at interpreter shutdown")
        if sys.argv[3] == "no threads":
            threading.Thread.start = refuse
        if sys.argv[3] == "late thread":
            threading.Thread(target=lambda: (threading.main_thread().join(), save())).start()
        else:
            atexit.register(save)
    """
    assert run(program, guarded_url, f"{bucket}/a", when) == "a b c\n"


def test_an_alarm_interrupts_a_reader(url: str, bucket: str) -> None:
    program = """
        import functools, signal, sys
        from ursula import Ursula
        stream = Ursula(sys.argv[1]).stream(sys.argv[2])
        stream.create()
        def alarm(*_):
            raise TimeoutError("alarm")
        signal.signal(signal.SIGALRM, functools.partial(alarm, 1))
        signal.setitimer(signal.ITIMER_REAL, 0.3)
        try:
            next(reader := stream.read())
        except TimeoutError as error:
            stream.append(str(error))
        print(next(reader))
    """
    assert run(program, url, f"{bucket}/a") == "alarm\n"


def test_a_signal_handler_can_append_during_an_append(url: str, bucket: str) -> None:
    program = """
        import httpx, signal, sys, threading
        from ursula import Ursula
        said_bye = threading.Event()
        class Signalling(httpx.HTTPTransport):
            def handle_request(self, request):
                if b"work" in request.content:
                    signal.raise_signal(signal.SIGTERM)
                    said_bye.wait()
                return super().handle_request(request)
        stream = Ursula(sys.argv[1], transport=Signalling()).stream(sys.argv[2])
        stream.create()
        signal.signal(signal.SIGTERM, lambda *_: (stream.append("bye"), said_bye.set()))
        stream.append("work")
        print(*stream.read(live=False))
    """
    assert run(program, url, f"{bucket}/a") == "bye work\n"


@pytest.mark.parametrize("forks", ["", "forks"])
def test_gevent_can_patch_after_the_first_call(guarded_url: str, bucket: str, forks: str) -> None:
    program = """
        import os, sys, warnings
        from ursula import Ursula
        warnings.simplefilter("ignore")
        stream = Ursula(sys.argv[1], token=lambda: "owner").stream(sys.argv[2])
        stream.create()
        if sys.argv[3] and os.fork():
            sys.exit(os.wait()[1])
        import gevent.monkey
        gevent.monkey.patch_all()
        reader = gevent.spawn(sorted, stream.read())
        gevent.joinall([gevent.spawn(stream.extend, [n]) for n in range(3)])
        stream.close()
        print(*reader.get())
    """
    assert run(program, guarded_url, f"{bucket}/a", forks) == "0 1 2\n"


@pytest.mark.parametrize("patches_threads", ["", "yes"])
def test_greenlets_and_native_threads_share_a_client(
    url: str, bucket: str, patches_threads: str
) -> None:
    program = """
        import gevent.monkey, sys
        gevent.monkey.patch_all(thread=bool(sys.argv[3]))
        from ursula import Ursula
        stream = Ursula(sys.argv[1], token=lambda: "owner").stream(sys.argv[2])
        stream.create()
        def write(n):
            stream.append(n)
            stream.extend([n + 1])
        jobs = [gevent.get_hub().threadpool.spawn(write, n) for n in range(2, 40, 2)]
        write(0)
        gevent.wait(jobs)
        print(sorted(stream.read(live=False)) == list(range(40)))
    """
    assert run(program, url, f"{bucket}/a", patches_threads) == "True\n"


def test_a_signal_handler_closes_a_stream_after_earlier_writes(url: str, bucket: str) -> None:
    program = """
        import httpx, signal, sys, threading, time
        from ursula import Ursula
        signalled = threading.Event()
        class Held(httpx.HTTPTransport):
            def handle_request(self, request):
                if b"work" in request.content:
                    signalled.wait()
                    time.sleep(0.1)
                return super().handle_request(request)
        stream = Ursula(sys.argv[1], transport=Held()).stream(sys.argv[2])
        stream.create()
        def stop(_, frame):
            if frame.f_code.co_name == "_wait":
                signal.setitimer(signal.ITIMER_REAL, 0)
                signalled.set()
                stream.close()
        signal.signal(signal.SIGALRM, stop)
        with stream.writer() as writer:
            writer.write("work")
            signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
        print(*stream.read())
    """
    assert run(program, url, f"{bucket}/a") == "work\n"


def test_a_log_handler_can_append(url: str, bucket: str) -> None:
    program = """
        import logging, sys, threading
        from ursula import GiveUp, Ursula
        ursula, stop = Ursula(sys.argv[1]), threading.Event()
        jobs, logs = (ursula.stream(f"{sys.argv[2]}/{name}") for name in ("jobs", "logs"))
        jobs.create(), logs.create()
        class Appending(logging.Handler):
            def emit(self, record):
                logs.extend([record.levelname])
                stop.set()
        logging.getLogger().addHandler(Appending())
        def fail(_):
            raise GiveUp
        ursula.subscription(sys.argv[2]).create(streams=[jobs.name])
        jobs.append(1)
        ursula.subscription(sys.argv[2]).consume(fail, stop=stop)
        print(*logs.read(live=False))
    """
    assert run(program, url, bucket) == "ERROR\n"
