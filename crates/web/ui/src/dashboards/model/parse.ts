// Reads a dashboard from the text that a person saved or pasted.

import { withPanelIds } from "./edit";
import type { DashboardJson } from "./grafana";
import { normalizeDashboard } from "./normalize";

export const MAX_DASHBOARD_BYTES = 2 << 20;

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;

/** Throws an error that says what to do if the text is not a dashboard. */
export function parseDashboard(text: string): DashboardJson {
  const json = unwrap(parseJson(text.trim()));
  if (typeof json === "number") throw new Error("Ouro does not download by ID. Import the dashboard's JSON file.");
  if (!isObject(json) || !([json.panels, json.rows].some(Array.isArray) || isObject(json.elements))) {
    throw new Error("This is not a Grafana dashboard: it has no list of “panels”, “rows” or “elements”.");
  }
  const dashboard = { ...json, title: (typeof json.title === "string" && json.title.trim()) || "Untitled" };
  const bytes = new Blob([JSON.stringify(dashboard)]).size;
  if (bytes > MAX_DASHBOARD_BYTES) {
    throw new Error(`The dashboard has ${Math.ceil(bytes / 1024)} KiB; the limit is 2 MiB. Split it in two.`);
  }
  try {
    normalizeDashboard(withPanelIds(dashboard));
  } catch (cause) {
    throw new Error("Its panels or variables are not in Grafana's format. Export the dashboard again.", { cause });
  }
  return dashboard;
}

/** Windows PowerShell saves redirected output as UTF-16. */
export function decodeFile(bytes: Uint8Array): string {
  return new TextDecoder(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8").decode(bytes);
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    const hint = /^(<|https?:)/.test(text) ? "Download the raw file and import that." : (cause as Error).message;
    throw new Error(`This is not JSON. ${hint}`, { cause });
  }
}

/** Grafana's HTTP API wraps a dashboard in `dashboard`, and its resource API in `spec`. */
function unwrap(json: unknown): unknown {
  if (!isObject(json)) return json;
  if (isObject(json.dashboard)) return json.dashboard;
  if (!isObject(json.spec)) return json;
  return isObject(json.metadata) ? { uid: json.metadata.name, ...json.spec } : json.spec;
}
