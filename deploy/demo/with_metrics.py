"""The site, with Prometheus metrics of its requests at /metrics."""

from meetup import app
from prometheus_fastapi_instrumentator import Instrumentator

Instrumentator(excluded_handlers=["/metrics"]).instrument(app).expose(app)
