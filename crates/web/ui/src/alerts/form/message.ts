// The annotations of an alert from the form. They say what broke and where to look; a notification adds since when.

import { asLogQuery } from "../../logs/outline";
import { joinQuery, quote } from "../../logs/query";
import { type AlertDraft, CONDITIONS, serviceOf, subjectOf } from "./draft";

/** Where the form was used. Links lead there unless the ruler has an external URL. */
export interface AlertOrigin {
  /** Without a slash at the end. */
  server: string;
  tenant: string;
}

const ESCAPED_BRACES = '{{ "{{" }}';
/** A message may be opened hours later, so its link has an absolute start. */
const AN_HOUR_AGO = "{{ ((toTime now).Add (toDuration -3600)).Unix }}";

/** Labels and annotations are templates, and anyone who sends a line can name an application. */
export const escapeTemplate = (text: string) => text.replaceAll("{{", ESCAPED_BRACES);
export const unescapeTemplate = (text: string) => text.replaceAll(ESCAPED_BRACES, "{{");

/** What follows the subject in the sentence about the value. */
export function describeCondition({ condition, threshold }: AlertDraft): string {
  if (condition === "absent") return ` ${CONDITIONS.absent}`;
  const format = Math.abs(Number(threshold)) < 1000 ? 'printf "%.5g"' : "humanize";
  return ` ${CONDITIONS[condition]} ${Number(threshold)}: it is {{ $value | ${format} }}`;
}

export function annotationsOf(draft: AlertDraft, origin: AlertOrigin): Record<string, string> {
  const sentence = escapeTemplate(subjectOf(draft)) + describeCondition(draft);
  const service = serviceOf(draft);
  if (draft.subject && service) {
    const selector = `{service_name=${quote(service)}}`;
    const errors = quote(`${selector} | classify | line_level="error"`);
    const link = linkTo(origin, "changes", { query: selector, find: "true" });
    return { summary: sentence, latest_error: `{{ or (eventText ${errors}) "none in 15 minutes" }}`, link };
  }

  const lines = asLogQuery(draft.outline);
  const query = lines ? joinQuery(lines) : draft.query.trim();
  const link = linkTo(origin, draft.language === "logql" ? "logs" : "metrics", { query });
  if (draft.language !== "logql" || !draft.condition.startsWith(">")) return { summary: sentence, link };
  const example = "{{ eventText }}";
  if (!lines) return { summary: sentence, example, link };
  return { summary: "{{ eventTitle }}", description: sentence, example, link };
}

function linkTo({ server, tenant }: AlertOrigin, page: string, params: Record<string, string>): string {
  const base = `{{ or $externalURL ${quote(server)} | reReplaceAll "/$" "" }}`;
  return `${base}/ui/${page}?${new URLSearchParams({ tenant, ...params })}&from=${AN_HOUR_AGO}`;
}

export function originOfLink(link: string): AlertOrigin {
  const [, server = "", search = ""] = /"([^"]*)".*?\?(.*)/.exec(link) ?? [];
  return { server, tenant: new URLSearchParams(search).get("tenant") ?? "" };
}
