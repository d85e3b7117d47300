// What a row shows of a JSON or logfmt line: its request and message, and then its fields, the telling ones first.

import { formatDuration } from "../format/time";
import type { LogLine } from "./line";

type Pair = [name: string, value: string];

export interface LineDigest {
  /** Such as `GET /cart 500 12 ms`, as the server has read it. */
  request: string;
  message: string;
  fields: string;
}

/** What the search asks for comes first. */
export interface SearchedParts {
  hits?: RegExp;
  comparedFields?: string[];
}

/** Names are those of `| extract_fields`. The first of these that a line has is its message. */
const MESSAGE_NAMES = [/^_?(?:msg|message)$/i, /^(?:fields_message|short_message|_mt?|event|log|body|text)$/i];
/** The row shows these already. */
const TIME_OR_LEVEL = /^_?(?:t|t__date|ts|time|timestamp|asctime|datetime|level|lvl|levelname|log_level|severity)$/i;
const REQUEST_PART = /method|url|uri|path|status|code/i;
const FAILURE = /(?:^|_)(?:err|error|exception|exc|panic|reason|cause)(?:_|$)/i;
/** About the process or the transport, or too long for a row. */
const BACKGROUND =
  /^_?(?:v|version|pid|hostname|caller|level_value)$|^(?:process|ecs|trace|span)_|header|stack|thread|logger|port$/i;
const WHO_AND_WHERE = /host$|service_?name|user(?:_?id|_?name)?$|status/i;
const DURATION = /^(?:duration|latency|elapsed|response_?time)$/i;
const MAX_FIELDS = 40;

/** Returns `null` for a line that is best shown as it is. */
export function digestLine(
  { metadata, fields: found = {}, hasOnlyFields }: Pick<LogLine, "metadata" | "fields" | "hasOnlyFields">,
  searched: SearchedParts = {},
): LineDigest | null {
  if (!hasOnlyFields) return null;
  // The suffix tells a field from a label of the same name, and is not in the line.
  const pairs = Object.entries(found).map(([name, value]): Pair => [name.replace(/_extracted$/, ""), value]);
  const message = MESSAGE_NAMES.flatMap((names) => pairs.filter(([name]) => names.test(name))).at(0);
  const { request_method, request_path, request_status, request_seconds } = metadata;
  const request = [request_method, request_path, request_status].filter(Boolean);

  const isShown = ([name, value]: Pair) =>
    TIME_OR_LEVEL.test(name) ||
    (request_seconds && DURATION.test(name)) ||
    (REQUEST_PART.test(name) && request.includes(value));
  const others = pairs.filter((pair) => pair !== message && pair[1] !== "-" && !isShown(pair));
  // Such a line would only lose its form.
  if (!message && !pairs.some(isShown)) return null;
  if (!message && request.length + others.length === 0) return null;

  const ranked = others.map((pair) => ({ pair, rank: rankField(pair, searched) })).toSorted((a, b) => a.rank - b.rank);
  const fields = ranked.slice(0, MAX_FIELDS).map(({ pair }) => formatField(pair));
  if (ranked.length > MAX_FIELDS) fields.push("…");
  if (request_seconds) request.push(formatDuration(Number(request_seconds)));
  return { request: request.join(" "), message: message?.[1] ?? "", fields: fields.join(" ") };
}

function rankField([name, value]: Pair, { hits, comparedFields }: SearchedParts): number {
  const isSearched = comparedFields?.includes(name) || hits?.test(`${name}=${value}`);
  const isBackground = BACKGROUND.test(name);
  if (FAILURE.test(name) && !isBackground) return isSearched ? 0 : 2;
  if (isSearched) return 1;
  if (isBackground) return 5;
  return WHO_AND_WHERE.test(name) ? 3 : 4;
}

const formatField = ([name, value]: Pair) => (/\s/.test(value) ? `${name}="${value}"` : `${name}=${value}`);
