// The rule that the form writes, and the form that a rule gives back.

import { expect, test } from "vitest";
import { type AlertDraft, type AlertedQuery, newDraft } from "./draft";
import { formatGroup, parseGroup } from "./group";

const format = (draft: AlertDraft) => formatGroup(draft, { server: "https://h/ouro", tenant: "a(b)" });

const draftOf = (language: AlertedQuery["language"], query: string, fields: Partial<AlertDraft> = {}): AlertDraft => ({
  ...newDraft({ language, query, name: 'A: "b" #1' }),
  ...fields,
});

test.each<[AlertDraft, string]>([
  [draftOf("promql", "up == 0"), "(up) == 0"],
  [draftOf("promql", "a or b", { threshold: "-1.5" }), "(a or b) > -1.5"],
  [draftOf("promql", '{job="a"} # note', { threshold: "2000", receiver: 'x "y"' }), '({job="a"} # note\n) > 2000'],
  [draftOf("promql", "up", { condition: "absent", subject: "The shop", application: "{{shop" }), "absent(up)"],
  [draftOf("logql", 'rate({a="b"}[1m])', { condition: "absent" }), 'vector(1) unless on () (rate({a="b"}[1m]))'],
  [
    draftOf("logql", '{a="b"} |= "x"', { condition: "<", threshold: "1", window: "1h" }),
    '(sum(count_over_time({a="b"} |= "x" [1h])) or vector(0)) < 1',
  ],
  [
    draftOf("logql", '{a="b"} | json | status >= 500'),
    '(sum(count_over_time({a="b"} | json | status >= 500 | drop __error__, __error_details__ [5m])) or vector(0)) > 0',
  ],
])("an alert is written and read back: %#", (draft, expression) => {
  const yaml = format(draft);
  expect(yaml).toContain(`expr: ${JSON.stringify(expression)}\n`);
  expect(parseGroup(yaml)).toEqual(draft);
});

test("texts are not templates", () => {
  const draft = draftOf("promql", "up < 1", { subject: "{{ .Value }}", receiver: "{{" });
  expect(format(draft)).toContain(String.raw`summary: "{{ \"{{\" }} .Value }} is below 1`);
  expect(parseGroup(format(draft))).toEqual(draft);
});

test("the form does not open a group that has more than it can show", () => {
  const yaml = format(draftOf("promql", "up < 1"));
  for (const edited of ["", `${yaml}    keep_firing_for: 5m\n`, `# mine\n${yaml}`, yaml.replace("60s", "5m")])
    expect(parseGroup(edited)).toBeNull();
});

test("the message has the title of an event, one example and a link, and no query", () => {
  const annotations = format(draftOf("logql", '{a="b"} |= "{{"')).split("annotations:")[1];
  expect(annotations).toMatch(/summary: "{{ eventTitle }}"\n.*The number of lines in 5m is above 0.*\n.*eventText/);
  expect(annotations).toContain("/ui/logs?tenant=a%28b%29&query=%7Ba%3D%22b%22%7D+%7C%3D+%22%7B%7B%22&from=");
});

test.for([
  ['{a="b", service_name = "shop"} |= "c"', '"shop"'],
  ['rate({service_name="shop"}[1m]) / rate({service_name="shop"}[1h])', '"shop"'],
  ['rate({service_name="shop"}[1m]) / rate({a="b"}[1m])', undefined],
  ['{service_name=~"shop.*"}', undefined],
])("an alert on %s has the service %s", ([query, service]) => {
  const draft = draftOf("logql", query!, { threshold: "1" });
  expect(/^ +service_name: (.*)/m.exec(format(draft))?.[1]).toBe(service);
  expect(parseGroup(format(draft))?.subject).toBe("");
});

test.for(["", String.raw` of {service_name=\"shop\"}`])("a group of an earlier version opens: %#", (query) => {
  const draft = draftOf("logql", '{service_name="shop"}');
  const summary = String.raw`"The number of lines${query} in 5m is above 0: it is {{ $value | printf \"%.5g\" }}"`;
  const yaml = `${format(draft).split("summary:")[0]}summary: ${summary}\n      lines: "{{ lines 5 }}"\n`;
  expect(parseGroup(yaml)).toEqual(draft);
  expect(parseGroup(yaml.replace('      service_name: "shop"\n', ""))).toEqual(draft);
  expect(parseGroup(yaml.replace('service_name: "shop"', 'service_name: "other"'))).toBeNull();
});
