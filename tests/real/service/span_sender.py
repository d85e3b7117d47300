"""Sends one trace with OpenTelemetry's SDK: `span_sender.py http|grpc|zipkin URL TENANT`."""

import sys

import requests
from grpc import Compression as GrpcCompression
from opentelemetry.exporter.otlp.proto.grpc.trace_exporter import OTLPSpanExporter as GrpcExporter
from opentelemetry.exporter.otlp.proto.http import Compression
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter as HttpExporter
from opentelemetry.exporter.zipkin.json import ZipkinExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor, SpanExporter
from opentelemetry.trace import Link, SpanKind, StatusCode


def create_exporter(protocol: str, url: str, tenant: str) -> SpanExporter:
    headers = {"x-scope-orgid": tenant}
    if protocol == "http":
        return HttpExporter(endpoint=f"{url}/v1/traces", headers=headers, compression=Compression.Gzip)
    if protocol == "grpc":
        return GrpcExporter(endpoint=url, insecure=True, headers=headers, compression=GrpcCompression.Gzip)
    session = requests.Session()
    session.headers.update(headers)
    return ZipkinExporter(endpoint=f"{url}/api/v2/spans", session=session)


provider = TracerProvider(resource=Resource.create({"service.name": "shop"}))
# Each span has a request of its own, and the child arrives before its parent.
provider.add_span_processor(SimpleSpanProcessor(create_exporter(*sys.argv[1:])))
tracer = provider.get_tracer("shop.views", "1.2")
attributes = {"http.route": "/cart", "items": 3, "share": 0.5, "cached": False, "sizes": ["s", "m"]}
with tracer.start_as_current_span("GET /cart", kind=SpanKind.SERVER, attributes=attributes) as request:
    links = [Link(request.get_span_context(), {"why": "retry"})]
    with tracer.start_as_current_span("SELECT größe", kind=SpanKind.CLIENT, links=links) as query:
        query.record_exception(TimeoutError("no answer"))
        query.set_status(StatusCode.ERROR, "timed out")
provider.shutdown()
