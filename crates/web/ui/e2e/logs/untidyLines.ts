// Seeded lines in several formats. Each knows its fields by construction, so no parser is needed to count them.

import type { Labels } from "../../src/api/types";

export class Dice {
  private state: number;

  constructor(seed: number) {
    this.state = seed;
  }

  /** Mulberry32. */
  below(limit: number): number {
    this.state = (this.state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(this.state ^ (this.state >>> 15), this.state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) % limit;
  }

  oneIn = (count: number) => this.below(count) === 0;

  pick = <T>(choices: readonly T[]) => choices[this.below(choices.length)];
}

export interface SentLine {
  timeNs: bigint;
  stream: Labels;
  metadata: Labels;
  text: string;
  /** As the page shows it. Only this has the words of `WORDS`. */
  message: string;
  /** By the names that the page shows. Of those of `classify`, it has only `CLASSIFIED`. */
  fields: Map<string, string>;
}

export const CLASSIFIED = ["line_level", "request_status"];
export const WORDS = ["payment", "refused", "Zürich", "read/write", "<late>", "queue"];
export const PLAIN_VALUES = ["acme", "Acme", "bolt", "café", "東京"];
const ODD_VALUES = ["bolt & co", 'say "hi"', "=1+1", "x,y", "a|b.*", "C:\\tmp", ""];
const LEVELS = ["info", "info", "info", "warning", "error", "debug"];

/** A key as it is written, and its name on the page. */
const KEYS = Object.entries({
  customer: "customer",
  offset: "offset",
  pattern: "pattern",
  by: "by",
  json: "json",
  count: "count",
  "shop.zone": "shop_zone",
  "team-id": "team_id",
  "first name": "first_name",
  größe: "größe",
  名前: "名前",
  住所: "住所",
  "2fa": "_2fa",
  app: "app",
  env: "env",
});

type Pair = [key: string, value: string];
type LineFormat = (level: string, message: string, pairs: Pair[], dice: Dice) => string;

function toJson(pairs: Pair[], dice: Dice): string {
  const members = pairs.map(([key, value]) => {
    const written = /^\d+$/.test(value) ? value : JSON.stringify(value);
    const [outer, inner] = key.split(".");
    return inner && dice.oneIn(2) ? `"${outer}":{"${inner}":${written}}` : `"${key}":${written}`;
  });
  const json = `{${members.join(",")}}`;
  // As PHP writes it.
  const escaped = json
    .replaceAll("/", "\\/")
    .replace(/[^ -~]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return dice.oneIn(3) ? escaped : json;
}

const pairValue = (value: string) => (/[ "=\\]/.test(value) ? JSON.stringify(value) : value);
const pairKey = (key: string) => key.replace(" ", "_");
const toLogfmt = (pairs: Pair[]) => pairs.map(([key, value]) => `${pairKey(key)}=${pairValue(value)}`).join(" ");
const paint = (text: string, dice: Dice) => `\x1b[3${dice.below(7)}m${text}\x1b[${dice.pick(["0", "0;39", ""])}m`;

/** These have the level and the message as fields. */
const STRUCTURED_FORMATS: LineFormat[] = [
  (_, __, pairs, dice) => toJson(pairs, dice),
  (_, __, pairs) => toLogfmt(pairs),
];
const SENTENCE_FORMATS: LineFormat[] = [
  (level, message, pairs) => `${level.toUpperCase()} ${message} ${toLogfmt(pairs)}`,
  (level, message, pairs, dice) => `[${level.toUpperCase()}] ${message} ${toJson(pairs, dice)}`,
  (level, message, pairs, dice) =>
    [
      ...[level.toUpperCase(), ...message.split(" ")].map((word) => paint(word, dice)),
      ...pairs.map(([key, value]) => paint(`${pairKey(key)}=`, dice) + pairValue(value)),
    ].join(" "),
];

interface LineSource {
  stream: Labels;
  /** A position among all formats. The one after the last is an access log. */
  format: number;
  keys: typeof KEYS;
  hasMetadata: boolean;
}

function makeLine({ stream, format, keys, hasMetadata }: LineSource, timeNs: bigint, dice: Dice): SentLine {
  const metadata: Labels = hasMetadata && dice.oneIn(2) ? { customer: dice.pick(PLAIN_VALUES) } : {};
  const fields = new Map(Object.entries({ ...stream, service_name: stream.app, ...metadata }));
  const write = [...STRUCTURED_FORMATS, ...SENTENCE_FORMATS].at(format);
  if (!write) {
    const status = dice.pick(["200", "200", "301", "502"]);
    fields.set("request_status", status).set("line_level", status === "502" ? "error" : "info");
    const text = `10.0.0.${dice.below(9)} - - [02/Mar/2025:13:00:00 +0000] "GET /find?q=1 HTTP/1.1" ${status} 5 "-" "-"`;
    return { timeNs, stream, metadata, text, message: "", fields };
  }

  const [level, message] = [dice.pick(LEVELS), `${dice.pick(WORDS)} ${dice.pick(WORDS)}`];
  const pairs: Pair[] = [];
  function add(key: string, name: string, value: string) {
    pairs.push([key, value]);
    if (value) fields.set(fields.has(name) ? `${name}_extracted` : name, value);
  }
  if (format < STRUCTURED_FORMATS.length) {
    add("level", "level", level);
    add("msg", "msg", message);
  }
  for (const [key, name] of keys) {
    if (!dice.oneIn(6)) add(key, name, dice.pick(dice.oneIn(3) ? ODD_VALUES : PLAIN_VALUES));
  }
  add("ticket", "ticket", `t${dice.below(900)}`);
  add("weight", "weight", String(dice.below(500)));
  fields.set("line_level", level);
  return { timeNs, stream, metadata, text: write(level, message, pairs, dice), message, fields };
}

/** Many lie on a round time, or next to one, where ranges and bars begin. */
function pickTime(start: number, seconds: number, dice: Dice): bigint {
  const time = start + dice.below(seconds);
  const round = BigInt(time - (time % dice.pick([1, 1, 30, 300]))) * 1_000_000_000n;
  return round + BigInt(dice.pick([0, 0, 1, -1, dice.below(1000) * 1_000_000, dice.below(1_000_000_000)]));
}

/** Returns lines of the two hours before `end`, oldest first, each at another time. Some sources cover only a part. */
export function makeLines(dice: Dice, end: number): SentLine[] {
  const keys = KEYS.filter(() => dice.oneIn(2));
  const lines = new Map<bigint, SentLine>();
  for (let number = 0, sources = 3 + dice.below(4); number < sources; number++) {
    const source: LineSource = {
      stream: { app: dice.pick(["shop", "cart", "mail"]), ...(dice.oneIn(2) && { env: dice.pick(PLAIN_VALUES) }) },
      format: dice.below(STRUCTURED_FORMATS.length + SENTENCE_FORMATS.length + 1),
      keys: keys.filter(() => !dice.oneIn(4)),
      hasMetadata: dice.oneIn(4),
    };
    const [age, seconds] =
      number === 0
        ? [3600, 3600]
        : dice.pick([
            [7200, 7200],
            [600, 600],
            [3600, 1800],
            [7200, 3000],
          ]);
    for (let count = dice.pick([30, 150, 400, 900]); count > 0; count--) {
      const timeNs = pickTime(end - age, seconds, dice);
      lines.set(timeNs, makeLine(source, timeNs, dice));
    }
    // The ends of the ranges that the time picker offers.
    for (const edge of [end, end - 300, end - 900, end - 3600]) {
      const timeNs = BigInt(edge) * 1_000_000_000n - BigInt(number % 2);
      lines.set(timeNs, makeLine(source, timeNs, dice));
    }
  }
  return [...lines.values()].toSorted((a, b) => Number(a.timeNs - b.timeNs));
}
