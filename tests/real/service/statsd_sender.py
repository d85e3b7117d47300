"""Sends the metrics of 1,000 requests with the clients `datadog` and `statsd`: `statsd_sender.py PORT SOCKET`."""

import sys

from datadog import DogStatsd
from statsd import StatsClient

port = int(sys.argv[1])
over_socket = DogStatsd(socket_path=sys.argv[2], socket_timeout=30, namespace="shop", disable_buffering=False)
for number in range(1000):
    # Each tenth request makes a query for each of its items.
    over_socket.histogram("db.queries", 120 if number % 10 == 0 else 4, tags=["view:cart"])
    over_socket.increment("requests", tags=["view:cart"])
over_socket.flush()

over_udp = DogStatsd(host="127.0.0.1", port=port, namespace="shop", container_id="83c0a99c")
over_udp.distribution("cart.items", 3)
over_udp.timing("render", 250)
over_udp.service_check("db.up", DogStatsd.CRITICAL, message="too slow | really")
over_udp.event("deployed", "version 2")

plain = StatsClient("127.0.0.1", port, prefix="legacy")
with plain.pipeline() as pipeline:
    pipeline.incr("rare-event")
    pipeline.gauge("temperature", 20)
    pipeline.gauge("temperature", -5)
    pipeline.gauge("temperature", 2, delta=True)
    for user in ("ann", "bob", "ann"):
        pipeline.set("users", user)
