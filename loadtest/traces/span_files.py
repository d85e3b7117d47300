"""Reads files of OTLP spans, and repeats them as later traces."""

import random
import struct
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

STATUS_ERROR = 2


@dataclass
class Span:
    trace_id: bytes
    service: str
    has_failed: bool
    start_ns: int
    end_ns: int
    attributes: dict[str, str]


@dataclass
class SpanRequest:
    body: bytes
    spans: list[Span] = field(default_factory=list)
    # The positions in the body of all trace ids, and of all times.
    id_positions: list[int] = field(default_factory=list)
    time_positions: list[int] = field(default_factory=list)

    def shifted(self, copy: int, nanoseconds: int) -> bytes:
        """Returns the body with the trace ids of a copy, and later times."""
        body = bytearray(self.body)
        mask = id_mask(copy)
        for position in self.id_positions:
            struct.pack_into(">Q", body, position, struct.unpack_from(">Q", body, position)[0] ^ mask)
        for position in self.time_positions:
            struct.pack_into("<Q", body, position, struct.unpack_from("<Q", body, position)[0] + nanoseconds)
        return bytes(body)

    def in_trace(self, trace_id: bytes) -> "SpanRequest":
        """Returns the request with all its spans in one trace."""
        body = bytearray(self.body)
        for position in self.id_positions:
            body[position:position + len(trace_id)] = trace_id
        return replace(self, body=bytes(body))


def id_mask(copy: int) -> int:
    return random.Random(copy).getrandbits(64) if copy else 0


def copied_id(trace_id: bytes, copy: int) -> str:
    return f"{int.from_bytes(trace_id) ^ id_mask(copy) << 64:032x}"


def length_prefix(number: int, length: int) -> bytes:
    """Returns the start of a field of less than 256 MiB. Its length is padded to four bytes."""
    return bytes([number << 3 | 2, *(length >> shift & 0x7F | 0x80 for shift in (0, 7, 14)), length >> 21])


def bare_traces(copy: int, count: int, start_ns: int) -> bytes:
    """Returns a request with traces of one span, which has only ids and times."""
    layout = struct.Struct("<2s2sQQ2sQcQcQ")
    body = b"".join(layout.pack(b"\x12\x2e", b"\x0a\x10", copy + 1, trace, b"\x12\x08", 1, b"\x39", start_ns, b"\x41", start_ns)
                    for trace in range(count))
    for number in (2, 1):
        body = length_prefix(number, len(body)) + body
    return body


def read_varint(body: bytes, position: int) -> tuple[int, int]:
    """Returns the number and the position after it."""
    number = shift = 0
    while body[position] & 0x80:
        number |= (body[position] & 0x7F) << shift
        shift += 7
        position += 1
    return number | body[position] << shift, position + 1


def read_fields(body: bytes, message: slice) -> Iterator[tuple[int, slice]]:
    """Yields the number of each field of a protobuf message, and where its value is."""
    position = message.start
    while position < message.stop:
        tag, position = read_varint(body, position)
        if tag & 7 == 0:
            end = read_varint(body, position)[1]
        elif tag & 7 == 2:
            length, position = read_varint(body, position)
            end = position + length
        else:
            end = position + (8 if tag & 7 == 1 else 4)
        yield tag >> 3, slice(position, end)
        position = end


def find_fields(body: bytes, message: slice, number: int) -> list[slice]:
    return [value for found, value in read_fields(body, message) if found == number]


def read_attributes(body: bytes, message: slice, number: int) -> dict[str, str]:
    """Returns the attributes that are texts or integers."""
    attributes = {}
    for attribute in find_fields(body, message, number):
        fields = dict(read_fields(body, attribute))
        for kind, value in read_fields(body, fields.get(2, slice(0, 0))):
            if kind in (1, 3):
                attributes[body[fields[1]].decode()] = body[value].decode() if kind == 1 else str(read_varint(body, value.start)[0])
    return attributes


def add_span(request: SpanRequest, message: slice, service: str) -> None:
    body = request.body
    fields = dict(read_fields(body, message))
    values = {number: body[value] for number, value in fields.items()}
    codes = [body[code][0] for code in find_fields(body, fields.get(15, slice(0, 0)), 3)]
    request.spans.append(Span(
        trace_id=values[1], service=service, has_failed=codes == [STATUS_ERROR], attributes=read_attributes(body, message, 9),
        start_ns=int.from_bytes(values[7], "little"), end_ns=int.from_bytes(values[8], "little"),
    ))
    event_times = [time for event in find_fields(body, message, 11) for time in find_fields(body, event, 1)]
    request.id_positions.append(fields[1].start)
    request.time_positions += [time.start for time in [fields[7], fields[8], *event_times]]


def read_request(path: Path) -> SpanRequest:
    """Reads an `ExportTraceServiceRequest` in protobuf."""
    request = SpanRequest(path.read_bytes())
    body = request.body
    for resource_spans in find_fields(body, slice(0, len(body)), 1):
        resources = [read_attributes(body, resource, 1) for resource in find_fields(body, resource_spans, 1)]
        service = resources[0].get("service.name", "") if resources else ""
        for scope_spans in find_fields(body, resource_spans, 2):
            for span in find_fields(body, scope_spans, 2):
                add_span(request, span, service)
    return request
