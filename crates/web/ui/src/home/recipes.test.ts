// The docs have the recipes of the interface, and a tenant's name from the URL does not change what a command does.

import { expect, test } from "vitest";
import docs from "../../../../../docs/guides/sending.md?raw";
import sentryDocs from "../../../../../docs/guides/sentry.md?raw";
import { pushTenant, RECIPES, sentrySteps } from "./recipes";

test.each(Object.keys(RECIPES))("docs/guides/sending.md has the recipe %s", (name) => {
  const steps = RECIPES[name].steps({ url: "http://127.0.0.1:3100", tenant: "team-a", needsToken: false });
  const blocks = [...docs.matchAll(/^( *)```\w*\n(.*?)\n\1```$/gms)];
  const texts = blocks.map(([, indent, text]) => text.replaceAll(new RegExp(`^${indent}`, "gm"), ""));
  for (const { text } of steps) expect(texts).toContain(text);
});

test("docs/guides/sentry.md has the steps for a DSN", () => {
  const unindented = sentryDocs.replaceAll(/^ +/gm, "");
  for (const { text } of sentrySteps("http://KEY@127.0.0.1:3100/sentry/1")) expect(unindented).toContain(text);
});

test.each([
  ["team-a", "team-a"],
  ["it's(*)", "'it'\\''s(*)'"],
  ["ouro", "anonymous"],
  ["a|b", "anonymous"],
  ["$(id)", "anonymous"],
  ["a\nid", "anonymous"],
])("the tenant %j", (viewed, word) => {
  const [{ text }] = RECIPES.file.steps({ url: "http://ouro", tenant: pushTenant(viewed), needsToken: false });
  expect(text.split("--tenant ")[1]).toBe(word);
});
