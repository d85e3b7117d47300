"""Serves metrics with the official Python client. `instrumented_app.py PORT`; SIGUSR1 removes the series of the queue `mail`."""

import signal
import sys

from prometheus_client import Counter, Enum, Gauge, Histogram, Info, Summary, start_http_server

orders = Counter("shop_orders", "Orders so far.\nWith a second line.", ["path", "job"])
orders.labels('C:\\"é" # {x}\n', "own").inc(3, exemplar={"trace_id": "a1"})
queues = Gauge("shop_queue", "Waiting bytes.", ["name"], unit="bytes")
for name, value in {"mail": 1.5e-9, "print": float("inf"), "none": float("nan"), "": -4}.items():
    queues.labels(name).set(value)
Histogram("shop_latency_seconds", "Latency.", buckets=[0.00001, 1, 2.5, 1e6]).observe(0.7, exemplar={"trace_id": "b2"})
Summary("shop_cart_items", "Items in a cart.").observe(2)
Info("shop_build", "The build.").info({"version": "1.2"})
Enum("shop_state", "The state.", states=["open", "closed"]).state("open")
Gauge("shop_unwanted", "A rule drops it.").set(1)

signal.signal(signal.SIGUSR1, lambda *_: queues.remove("mail"))
start_http_server(int(sys.argv[1]), "127.0.0.1")
while True:
    signal.pause()
