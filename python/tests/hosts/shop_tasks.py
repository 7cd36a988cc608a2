"""The orders of `shop.py` as Celery tasks, which the worker sends to itself."""

from celery import Celery, signals
from shop import take_order

app = Celery(broker="memory://")
app.conf.broker_transport_options = {"polling_interval": 0.05}
order = app.task(take_order)


def send_orders(**_: object) -> None:
    for n in range(8):
        order.delay(f"order{n}")


signals.worker_ready.connect(send_orders)
