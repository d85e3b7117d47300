// The rule group that stores an alert. The group is the only copy: the form reads it back.

import { IGNORE_ERRORS, quote, unquote } from "../../logs/query";
import { RECEIVER_LABEL } from "../notifications/config";
import {
  type AlertCondition,
  type AlertDraft,
  INTERVAL_SECONDS,
  newDraft,
  ruleExpression,
  serviceOf,
  valueQuery,
  withOutline,
} from "./draft";
import {
  type AlertOrigin,
  annotationsOf,
  describeCondition,
  escapeTemplate,
  originOfLink,
  unescapeTemplate,
} from "./message";

/** The subjects that the form words itself. Earlier versions had the query in them. */
const DEFAULT_SUBJECT = /^The (?:number of lines(?: of \{.*)? in \w+|value(?: of .*[{(].*)?)$/;

export const formatGroup = (draft: AlertDraft, origin: AlertOrigin) =>
  formatRule(draft, serviceOf(draft), annotationsOf(draft, origin));

function formatRule(draft: AlertDraft, service: string, annotations: Record<string, string>): string {
  const name = quote(draft.name.trim());
  const lines = [
    `name: ${name}`,
    `interval: ${INTERVAL_SECONDS}s`,
    `type: ${draft.language === "logql" ? "logs" : "metrics"}`,
    "rules:",
    `  - alert: ${name}`,
    `    expr: ${quote(ruleExpression(draft))}`,
    `    for: ${quote(draft.duration)}`,
    "    labels:",
    `      severity: ${quote(draft.severity)}`,
    service && `      service_name: ${quote(escapeTemplate(service))}`,
    draft.receiver && `      ${RECEIVER_LABEL}: ${quote(escapeTemplate(draft.receiver))}`,
    "    annotations:",
    ...Object.entries(annotations).map(([key, text]) => `      ${key}: ${quote(text)}`),
  ];
  return `${lines.filter(Boolean).join("\n")}\n`;
}

/** Returns `null` unless the form would write the same text again, so that it never drops what was added by hand. */
export async function parseGroup(yaml: string): Promise<AlertDraft | null> {
  const field = (key: string) => unquote(new RegExp(`^ *${key}: (.*)$`, "m").exec(yaml)?.[1] ?? "");
  const compared = /^\((.*)\) ([<>]=?|[=!]=) (\S+)$/s.exec(field("expr"));
  const absent = /^(?:absent|vector\(1\) unless on \(\) )\((.*)\)$/s.exec(field("expr"));
  const [, value = "", condition = "absent", threshold = ""] = compared ?? absent ?? [];
  const language = yaml.includes("\ntype: logs\n") ? "logql" : "promql";
  const counted = /^sum\(count_over_time\((\{.*) \[(\w+)\]\)\) or vector\(0\)$/s.exec(value);
  const asTyped: AlertDraft = {
    ...newDraft({ language, query: "", name: field("name") }),
    query: value.trim(),
    application: language === "promql" ? unescapeTemplate(field("service_name")) : "",
    condition: condition as AlertCondition,
    threshold,
    duration: field("for"),
    severity: field("severity"),
    receiver: unescapeTemplate(field(RECEIVER_LABEL)),
  };
  const asLines =
    counted &&
    (await withOutline({ ...asTyped, query: counted[1].replace(IGNORE_ERRORS, ""), window: counted[2] }).catch(
      () => null,
    ));
  const draft = asLines && valueQuery(asLines) === value ? asLines : await withOutline(asTyped);

  const sentence = field("description") || field("summary");
  const subject = unescapeTemplate(sentence.slice(0, -describeCondition(draft).length));
  const stored = DEFAULT_SUBJECT.test(subject) ? draft : { ...draft, subject };
  return [formatGroup(stored, originOfLink(field("link"))), ...earlierForms(draft, subject)].includes(yaml)
    ? stored
    : null;
}

/** The groups that earlier versions wrote. Saving one again gives it today's message. */
function earlierForms(draft: AlertDraft, subject: string): string[] {
  const annotations: Record<string, string> = { summary: escapeTemplate(subject) + describeCondition(draft) };
  if (draft.language === "logql" && draft.condition.startsWith(">")) annotations.lines = "{{ lines 5 }}";
  return [serviceOf(draft), ""].map((service) => formatRule(draft, service, annotations));
}
