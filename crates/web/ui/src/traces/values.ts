// Values of attributes as text.

import type { OtlpAttribute, OtlpValue } from "../api/types";

export function valueText(value: OtlpValue = {}): string {
  const { stringValue, boolValue, intValue, doubleValue, bytesValue, arrayValue, kvlistValue } = value;
  if (arrayValue) return `[${(arrayValue.values ?? []).map(nestedText).join(", ")}]`;
  if (kvlistValue) {
    const pairs = (kvlistValue.values ?? []).map((pair) => `${pair.key ?? ""}: ${nestedText(pair.value)}`);
    return `{${pairs.join(", ")}}`;
  }
  return String(stringValue ?? boolValue ?? intValue ?? doubleValue ?? bytesValue ?? "");
}

const nestedText = (value?: OtlpValue) =>
  value?.stringValue === undefined ? valueText(value) : JSON.stringify(value.stringValue);

/** Returns the text of the first of `keys` that has one. */
export function attributeText(attributes: OtlpAttribute[] = [], ...keys: string[]): string {
  for (const key of keys) {
    const text = valueText(attributes.find((attribute) => attribute.key === key)?.value);
    if (text) return text;
  }
  return "";
}

const HEX_BYTES = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

export function base64ToHex(text = ""): string {
  let hex = "";
  for (const byte of atob(text)) hex += HEX_BYTES[byte.charCodeAt(0)];
  return hex;
}
