// Writes a table as Parquet: one row group, and for each column one page of plain, uncompressed, optional values.
// The numbers of fields and enums are those of parquet.thrift, and the metadata is in Thrift's compact protocol.

import type { Field, Frame } from "../dashboards/data/frames";

type ThriftValue = [type: number, bytes: number[]];
type Bytes = Uint8Array<ArrayBuffer>;

const PHYSICAL_TYPES = { time: 2, number: 5, string: 6 };
/** TIMESTAMP_MILLIS and UTF8. */
const CONVERTED_TYPES = { time: 9, string: 0 };
const DATA_PAGE = 0;
const UNCOMPRESSED = 0;
const PLAIN = 0;
const RLE = 3;
const OPTIONAL = 1;
const MAGIC = "PAR1";

const encoder = new TextEncoder();
const varint = (n: number): number[] => (n < 128 ? [n] : [128 + (n % 128), ...varint(Math.floor(n / 128))]);
const uint32 = (n: number) => Uint8Array.of(n, n >> 8, n >> 16, n >> 24);
const i32 = (n: number): ThriftValue => [5, varint(2 * n)];
const i64 = (n: number): ThriftValue => [6, varint(2 * n)];

function text(value: string): ThriftValue {
  const bytes = encoder.encode(value);
  return [8, [...varint(bytes.length), ...bytes]];
}

function list(items: ThriftValue[]): ThriftValue {
  const [[type]] = items;
  const header = items.length < 15 ? [16 * items.length + type] : [0xf0 + type, ...varint(items.length)];
  return [9, [...header, ...items.flatMap(([, bytes]) => bytes)]];
}

/** Takes the fields by their numbers, which are below 16. */
function struct(fields: Record<number, ThriftValue>): ThriftValue {
  const parts = [];
  let previous = 0;
  for (const [id, [type, bytes]] of Object.entries(fields)) {
    parts.push(16 * (Number(id) - previous) + type, bytes);
    previous = Number(id);
  }
  return [12, [...parts.flat(), 0]];
}

function encodeValues({ type, values }: Field): Bytes {
  const present = values.filter((value) => value !== null);
  // A unit of UTF-16 takes at most three bytes.
  const bytes = new Uint8Array(present.reduce((sum: number, value) => sum + 8 + 3 * String(value).length, 0));
  const view = new DataView(bytes.buffer);
  let end = 0;
  for (const value of present) {
    if (type === "string") {
      const { written } = encoder.encodeInto(String(value), bytes.subarray(end + 4));
      view.setUint32(end, written, true);
      end += 4 + written;
      continue;
    }
    if (type === "time") view.setBigInt64(end, BigInt(Math.round(Number(value) * 1000)), true);
    else view.setFloat64(end, Number(value), true);
    end += 8;
  }
  return bytes.subarray(0, end);
}

function encodePage(field: Field): Blob {
  // The definition levels are one bit-packed run.
  const levels = new Uint8Array(Math.ceil(field.values.length / 8));
  for (const [row, value] of field.values.entries()) {
    if (value !== null) levels[row >> 3] |= 1 << (row % 8);
  }
  const run = Uint8Array.from(varint(2 * levels.length + 1));
  const body = new Blob([uint32(run.length + levels.length), run, levels, encodeValues(field)]);

  const encodings = struct({ 1: i32(field.values.length), 2: i32(PLAIN), 3: i32(RLE), 4: i32(RLE) });
  const [, header] = struct({ 1: i32(DATA_PAGE), 2: i32(body.size), 3: i32(body.size), 5: encodings });
  return new Blob([Uint8Array.from(header), body]);
}

function schemaElement({ name, type }: Field): ThriftValue {
  const fields = { 1: i32(PHYSICAL_TYPES[type]), 3: i32(OPTIONAL), 4: text(name) };
  return struct(type === "number" ? fields : { ...fields, 6: i32(CONVERTED_TYPES[type]) });
}

function columnChunk({ name, type, values }: Field, offset: number, size: number): ThriftValue {
  const metadata = struct({
    1: i32(PHYSICAL_TYPES[type]),
    2: list([i32(PLAIN), i32(RLE)]),
    3: list([text(name)]),
    4: i32(UNCOMPRESSED),
    5: i64(values.length),
    6: i64(size),
    7: i64(size),
    9: i64(offset),
  });
  return struct({ 2: i64(0), 3: metadata });
}

export function toParquet(frame: Frame): BlobPart[] {
  const pages = frame.map(encodePage);
  const chunks = [];
  let size = 0;
  for (const [column, page] of pages.entries()) {
    chunks.push(columnChunk(frame[column], MAGIC.length + size, page.size));
    size += page.size;
  }

  const rows = i64(frame[0].values.length);
  const schema = [struct({ 4: text("rows"), 5: i32(frame.length) }), ...frame.map(schemaElement)];
  const rowGroup = struct({ 1: list(chunks), 2: i64(size), 3: rows });
  const [, footer] = struct({ 1: i32(1), 2: list(schema), 3: rows, 4: list([rowGroup]) });
  return [MAGIC, ...pages, Uint8Array.from(footer), uint32(footer.length), MAGIC];
}
