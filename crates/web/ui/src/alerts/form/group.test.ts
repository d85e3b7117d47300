// The rule that the form writes, and the form that a rule gives back.

import { expect, test } from "vitest";
import type { StageOutline } from "../../api/types";
import { ALL_LINES } from "../../logs/fixture";
import { joinQuery, knownOutlines, type LogQuery, newMatcher, rememberOutline } from "../../logs/query";
import { type AlertDraft, type AlertedQuery, newDraft } from "./draft";
import { formatGroup, parseGroup } from "./group";

const format = (draft: AlertDraft) => formatGroup(draft, { server: "https://h/ouro", tenant: "a(b)" });

const SHOP: LogQuery = { matchers: [newMatcher("service_name", "=", "shop")], stages: [] };

const linesWith = (...stages: StageOutline[]) => joinQuery({ ...ALL_LINES, stages });

/** Divides the rates of log queries. Like `joinQuery`, it remembers the outline, so no server is needed. */
function ratesOf(...queries: LogQuery[]): string {
  const text = queries.map((query) => `rate(${joinQuery(query)}[1m])`).join(" / ");
  rememberOutline(text, { is_metric: true, log_queries: queries });
  return text;
}

const draftOf = (language: AlertedQuery["language"], query: string, fields: Partial<AlertDraft> = {}): AlertDraft => ({
  ...newDraft({ language, query, name: 'A: "b" #1' }, knownOutlines.get(query)?.is_metric === false),
  outline: knownOutlines.get(query),
  ...fields,
});

test.each<[AlertDraft, string]>([
  [draftOf("promql", "up == 0"), "(up) == 0"],
  [draftOf("promql", "a or b", { threshold: "-1.5" }), "(a or b) > -1.5"],
  [draftOf("promql", '{job="a"} # note', { threshold: "2000", receiver: 'x "y"' }), '({job="a"} # note\n) > 2000'],
  [draftOf("promql", "up", { condition: "absent", subject: "The shop", application: "{{shop" }), "absent(up)"],
  [draftOf("logql", ratesOf(ALL_LINES), { condition: "absent" }), 'vector(1) unless on () (rate({a="b"}[1m]))'],
  [
    draftOf("logql", linesWith({ text: '|= "x"', kind: "line_filter" }), {
      condition: "<",
      threshold: "1",
      window: "1h",
    }),
    '(sum(count_over_time({a="b"} |= "x" [1h])) or vector(0)) < 1',
  ],
  [
    draftOf("logql", linesWith({ text: "| json", kind: "json" }, { text: "| status >= 500", kind: "label_filter" })),
    '(sum(count_over_time({a="b"} | json | status >= 500 | drop __error__, __error_details__ [5m])) or vector(0)) > 0',
  ],
])("an alert is written and read back: %#", async (draft, expression) => {
  const yaml = format(draft);
  expect(yaml).toContain(`expr: ${JSON.stringify(expression)}\n`);
  expect(await parseGroup(yaml)).toEqual(draft);
});

test("texts are not templates", async () => {
  const draft = draftOf("promql", "up < 1", { subject: "{{ .Value }}", receiver: "{{" });
  expect(format(draft)).toContain(String.raw`summary: "{{ \"{{\" }} .Value }} is below 1`);
  expect(await parseGroup(format(draft))).toEqual(draft);
});

test("the form does not open a group that has more than it can show", async () => {
  const yaml = format(draftOf("promql", "up < 1"));
  for (const edited of ["", `${yaml}    keep_firing_for: 5m\n`, `# mine\n${yaml}`, yaml.replace("60s", "5m")])
    expect(await parseGroup(edited)).toBeNull();
});

test("the message has the title of an event, one example and a link, and no query", () => {
  const annotations = format(draftOf("logql", linesWith({ text: '|= "{{"', kind: "line_filter" }))).split(
    "annotations:",
  )[1];
  expect(annotations).toMatch(/summary: "{{ eventTitle }}"\n.*The number of lines in 5m is above 0.*\n.*eventText/);
  expect(annotations).toContain("/ui/logs?tenant=a%28b%29&query=%7Ba%3D%22b%22%7D+%7C%3D+%22%7B%7B%22&from=");
});

test.for([
  [joinQuery({ ...SHOP, matchers: [...ALL_LINES.matchers, ...SHOP.matchers] }), '"shop"'],
  [ratesOf(SHOP, SHOP), '"shop"'],
  [ratesOf(SHOP, ALL_LINES), undefined],
  [joinQuery({ ...SHOP, matchers: [newMatcher("service_name", "=~", "shop.*")] }), undefined],
])("an alert on %s has the service %s", async ([query, service]) => {
  const draft = draftOf("logql", query!, { threshold: "1" });
  expect(/^ +service_name: (.*)/m.exec(format(draft))?.[1]).toBe(service);
  expect((await parseGroup(format(draft)))?.subject).toBe("");
});

test.for(["", String.raw` of {service_name=\"shop\"}`])("a group of an earlier version opens: %#", async (query) => {
  const draft = draftOf("logql", joinQuery(SHOP));
  const summary = String.raw`"The number of lines${query} in 5m is above 0: it is {{ $value | printf \"%.5g\" }}"`;
  const yaml = `${format(draft).split("summary:")[0]}summary: ${summary}\n      lines: "{{ lines 5 }}"\n`;
  expect(await parseGroup(yaml)).toEqual(draft);
  expect(await parseGroup(yaml.replace('      service_name: "shop"\n', ""))).toEqual(draft);
  expect(await parseGroup(yaml.replace('service_name: "shop"', 'service_name: "other"'))).toBeNull();
});
