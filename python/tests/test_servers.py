"""The blocking client in the servers that people run it in. `hosts/` has the app."""

import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest

from ursula import Ursula

TESTS = Path(__file__).parent
NAMES = [f"order{n}" for n in range(8)]
GUNICORN = "gunicorn shop:wsgi --bind fd://{fd}"
long = pytest.mark.skipif(not os.environ.get("URSULA_TEST_LONG"), reason="only in the long run")


@pytest.fixture
def owner(guarded_url: str) -> Iterator[Ursula]:
    with Ursula(guarded_url, token="owner") as client:
        yield client


@contextmanager
def running(command: str, server: str, bucket: str, folder: Path) -> Iterator[str]:
    paths = os.pathsep.join([f"{TESTS.parent}/src", f"{TESTS}/hosts"])
    env = {"PYTHONPATH": paths, "SERVER": server, "BUCKET": bucket, "XDG_RUNTIME_DIR": str(folder)}
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        subprocess.Popen(
            [sys.executable, "-m", *command.format(fd=listener.fileno()).split()],
            env=os.environ | env,
            cwd=folder,
            pass_fds=[listener.fileno()],
            start_new_session=True,
        ) as process,
    ):
        try:
            yield f"http://127.0.0.1:{listener.getsockname()[1]}"
        finally:
            os.killpg(process.pid, signal.SIGKILL)


@pytest.mark.parametrize(
    "command",
    [
        f"{GUNICORN} --workers 2 --preload",
        f"{GUNICORN} --threads 4",
        f"{GUNICORN} -k gevent",
        pytest.param("uvicorn shop:asgi --fd {fd}", marks=long),
    ],
)
def test_a_django_site(
    command: str, owner: Ursula, guarded_url: str, bucket: str, tmp_path: Path
) -> None:
    with (
        running(command, guarded_url, bucket, tmp_path) as site,
        httpx.Client(base_url=site, timeout=60, trust_env=False) as browser,
        ThreadPoolExecutor(len(NAMES)) as users,
    ):
        # More reloads of a quiet stream than there are threads. On ASGI, Django can't stream this.
        for _ in range(6 if "wsgi" in command else 0):
            with browser.stream("GET", "/relay") as response:
                assert next(response.iter_lines()) == ""
        assert list(users.map(lambda name: browser.get(f"/order/{name}").text, NAMES)) == NAMES
    assert sorted(owner.stream(f"{bucket}/orders").read(live=False)) == NAMES


@long
@pytest.mark.parametrize("pool", ["prefork", "threads", "gevent"])
def test_celery(pool: str, owner: Ursula, guarded_url: str, bucket: str, tmp_path: Path) -> None:
    owner.bucket(bucket).create()
    deadline = time.monotonic() + 60
    with running(f"celery -A shop_tasks worker -c 3 -P {pool}", guarded_url, bucket, tmp_path):
        while sum(one.closed for one in owner.bucket(bucket).streams("answers/")) < len(NAMES):
            assert time.monotonic() < deadline
            time.sleep(0.1)
    assert ["".join(owner.stream(f"{bucket}/answers/{name}").read()) for name in NAMES] == NAMES
    assert sorted(owner.stream(f"{bucket}/orders").read(live=False)) == NAMES
