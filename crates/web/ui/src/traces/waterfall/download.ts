// A trace as a request in OTLP/JSON, which can be pushed again.

import type { OtlpResourceSpans } from "../../api/types";
import { base64ToHex } from "../values";

const ENUMS: Record<string, string[]> = {
  kind: ["UNSPECIFIED", "INTERNAL", "SERVER", "CLIENT", "PRODUCER", "CONSUMER"],
  code: ["UNSET", "OK", "ERROR"],
};

/** Unlike Tempo's JSON, OTLP's has hexadecimal ids, and numbers for enums. */
function toOtlpValue(key: string, value: unknown) {
  if (typeof value !== "string") return value;
  if (["traceId", "spanId", "parentSpanId"].includes(key)) return base64ToHex(value);
  return ENUMS[key]?.findIndex((name) => value.endsWith(name)) ?? value;
}

export const toOtlpJson = (resourceSpans: OtlpResourceSpans[]) => `${JSON.stringify({ resourceSpans }, toOtlpValue)}\n`;
