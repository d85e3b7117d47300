"""Writes blocks of Prometheus with any contents, after `tsdb/docs/format`. They have no postings."""

import itertools
import json
import struct
from pathlib import Path

from tests.real.queries.streamed import crc32c, varint

XOR, HISTOGRAM, XOR2 = 1, 2, 4
STALE = "stale"
STALE_BITS = 0x7FF0000000000002
# A float, a staleness marker, or the three bucket counts of a histogram.
Value = float | str | tuple[int, ...]
Labels = tuple[tuple[str, str], ...]
Samples = dict[int, Value]


def signed(number: int) -> bytes:
    return varint(number << 1 ^ number >> 63)


def checked(data: bytes) -> bytes:
    return data + struct.pack(">I", crc32c(data))


def bits(number: int, width: int) -> str:
    return f"{number % (1 << width):0{width}b}"


def byte_bits(data: bytes) -> str:
    return bits(int.from_bytes(data), 8 * len(data))


def varbit(number: int) -> str:
    return "0" if number == 0 else "11110" + bits(number, 12) if abs(number) < 2000 else "1" * 8 + bits(number, 64)


def float_bits(value: Value) -> int:
    if isinstance(value, str):
        return STALE_BITS
    return int.from_bytes(struct.pack(">d", sum(value) if isinstance(value, tuple) else value))


def encode_values(values: list[Value]) -> list[str]:
    """The sum of a histogram is its count."""
    changes = (float_bits(before) ^ float_bits(value) for before, value in itertools.pairwise(values))
    return [bits(float_bits(values[0]), 64), *("11" + bits(0, 11) + bits(change, 64) if change else "0" for change in changes)]


def second_differences(numbers: list[int]) -> list[int]:
    steps = [0, *(after - before for before, after in itertools.pairwise(numbers))]
    return [numbers[0], *(after - before for before, after in itertools.pairwise(steps))]


def encode_floats(times: list[int], values: list[Value]) -> str:
    first, *rest = second_differences(times)
    steps = [byte_bits(signed(first)), *(byte_bits(varint(step)) for step in rest[:1])]
    steps += ["1111" + bits(step, 64) if step else "0" for step in rest[1:]]
    return "".join(step + value for step, value in zip(steps, encode_values(values)))


def encode_xor2(times: list[int], values: list[Value]) -> str:
    """Only the last value may be a staleness marker. There are no start timestamps."""
    first, *steps = second_differences(times)
    out = bits(0, 8) + byte_bits(signed(first)) + bits(float_bits(values[0]), 64)
    for at, (step, (before, value)) in enumerate(zip(steps, itertools.pairwise(values))):
        out += "11110" + bits(step, 64) if at else byte_bits(varint(step))
        out += "111" if value == STALE else "110" + bits(0, 11) + bits(float_bits(before) ^ float_bits(value), 64)
    return out


def encode_histograms(times: list[int], values: list[Value]) -> str:
    """Only the last value may be a staleness marker."""
    counts = [value for value in values if isinstance(value, tuple)]
    totals = second_differences([sum(value) for value in counts]) + [0]
    buckets = [second_differences([value[at] - (value[at - 1] if at else 0) for value in counts]) for at in range(3)]

    # No flags, no zero bucket, schema 0, and one positive span.
    out = bits(0, 16) + "".join(map(varbit, [0, 1, 3, 0, 0]))
    for at, (time, total, value) in enumerate(zip(second_differences(times), totals, encode_values(values))):
        out += varbit(time) + varbit(total) + varbit(0) + value + "".join(varbit(bucket[at]) for bucket in buckets if at < len(counts))
    return out


def encode_chunk(times: list[int], values: list[Value], encoding: int | None) -> bytes:
    """`encoding` is that of floats."""
    kind = HISTOGRAM if isinstance(values[0], tuple) else encoding or XOR
    encode = {HISTOGRAM: encode_histograms, XOR2: encode_xor2}.get(kind, encode_floats)
    text = bits(len(times), 16) + encode(times, values)
    text += "0" * (-len(text) % 8)
    data = int(text, 2).to_bytes(len(text) // 8)
    return varint(len(data)) + checked(bytes([kind]) + data)


def cut_chunks(samples: Samples) -> list[list[int]]:
    chunks: list[list[int]] = []
    for time, value in sorted(samples.items()):
        last = samples[chunks[-1][-1]] if chunks else STALE
        if last == STALE or len(chunks[-1]) == 9 or (value != STALE and type(value) is not type(last)):
            chunks.append([])
        chunks[-1].append(time)
    return chunks


def write_block(folder: Path, series: dict[Labels, Samples], deleted: dict[Labels, range] | None = None,
                thanos: object = None, encoding: int | None = None) -> None:
    symbols = sorted({text for labels in series for pair in labels for text in pair})
    table = struct.pack(">I", len(symbols)) + b"".join(varint(len(text.encode())) + text.encode() for text in symbols)
    index = b"\xba\xaa\xd7\x00\x02" + struct.pack(">I", len(table)) + checked(table)
    series_start = len(index)
    files = [b"\x85\xbd\x40\xdd\x01\0\0\0"]
    tombstones = b""

    for labels, samples in sorted(series.items()):
        chunks = cut_chunks(samples)
        entry = varint(len(labels)) + b"".join(varint(symbols.index(text)) for pair in labels for text in pair) + varint(len(chunks))
        before = None
        for times in chunks:
            if len(files[-1]) > 3000:
                files.append(files[0][:8])
            reference = len(files) - 1 << 32 | len(files[-1])
            files[-1] += encode_chunk(times, [samples[time] for time in times], encoding)
            entry += varint(times[0] - before[0]) if before else signed(times[0])
            entry += varint(times[-1] - times[0]) + (signed(reference - before[1]) if before else varint(reference))
            before = (times[-1], reference)

        index += bytes(-len(index) % 16)
        if deleted and labels in deleted:
            tombstones += varint(len(index) // 16) + signed(deleted[labels].start) + signed(deleted[labels].stop - 1)
        index += varint(len(entry)) + checked(entry)

    (folder / "chunks").mkdir(parents=True)
    for number, data in enumerate(files, 1):
        (folder / f"chunks/{number:06}").write_bytes(data)
    (folder / "index").write_bytes(index + checked(struct.pack(">6Q", 5, series_start, *[len(index)] * 4)))
    (folder / "tombstones").write_bytes(b"\x01\x30\xba\x30\x01" + checked(tombstones))
    times = [time for samples in series.values() for time in samples]
    meta = {"minTime": min(times), "maxTime": max(times) + 1, "stats": {"numSamples": len(times)}, "thanos": thanos or {}}
    (folder / "meta.json").write_text(json.dumps(meta))
