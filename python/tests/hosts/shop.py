"""A Django site that uses the blocking client, with a host name and a token function."""

import os
import threading
from collections.abc import Iterator
from datetime import timedelta

from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpResponse, StreamingHttpResponse
from django.urls import path

from ursula import Event, Ursula

settings.configure(
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["127.0.0.1"],
    DEBUG_PROPAGATE_EXCEPTIONS=True,
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
)


def query(text: str) -> str:
    """Django refuses this in a thread with a running event loop."""
    return str(connection.cursor().execute("select %s", [text]).fetchone()[0])


BUCKET = os.environ["BUCKET"]
ursula = Ursula(os.environ["SERVER"], token=lambda: "owner")
orders = ursula.stream(f"{BUCKET}/orders")
# With preloading, this is before the fork.
orders.create()


def take_order(name: str) -> str:
    """Uses an append, a worker, a writer and a reader."""
    orders.append(query(name))
    job, stop = ursula.stream(f"{BUCKET}/jobs/{name}"), threading.Event()

    def handle(event: Event[str]) -> None:
        stop.set()
        event.write(f"{BUCKET}/answers/{name}", map(query, event.message))

    worker = ursula.subscription(f"{BUCKET}-{name}")
    job.create()
    worker.create(streams=[job.name])
    job.append(name)
    worker.consume(handle, stop=stop)
    return query("".join(ursula.stream(f"{BUCKET}/answers/{name}").read()))


def relay() -> Iterator[str]:
    messages = orders.read(start="now", timeout=timedelta(seconds=0.05))
    while True:
        try:
            yield from messages
            return
        except TimeoutError:
            yield "\n"


urlpatterns = [
    path("order/<name>", lambda _, name: HttpResponse(take_order(name))),
    path("relay", lambda _: StreamingHttpResponse(relay())),
]
wsgi, asgi = get_wsgi_application(), get_asgi_application()
