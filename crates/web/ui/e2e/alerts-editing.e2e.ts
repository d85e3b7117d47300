// Editing rule groups, with and without the right to.

import { expect, test } from "vitest";
import { button, expectText, rowOf, submit } from "./alerts/page";
import { checkAccessibility, checkFitsPhone, openPage, startOuro } from "./harness";

const ouro = await startOuro({
  access: { mode: "tokens" },
  tenants: { shipped: { rules: { shipped: ["application"] } } },
});
const admin = { token: ouro.run(["login", "--print-token"]) };

const group = (alert: string) => `name: a/b 100%\ninterval: 5s\nrules:\n  - alert: ${alert}\n    expr: vector(1)\n`;

function openAlerts(tenant: string, rights: string) {
  const token = ouro.run(["tokens", "create", tenant, "--tenant", tenant, "--rights", rights], admin);
  return openPage(ouro.pageUrl("alerts", { tenant, refresh: "off" }), {
    extraHTTPHeaders: { Authorization: `Bearer ${token}` },
    expectedErrors: /status of (400|404|503)/,
  });
}

async function addLokiGroup(tenant: string) {
  const headers = { Authorization: `Bearer ${admin.token}`, "X-Scope-OrgID": tenant };
  const response = await fetch(`${ouro.url}/loki/api/v1/rules/x%2Fy`, { method: "POST", headers, body: group("Old") });
  expect(response.status).toBe(202);
}

test("the example is added, is not overwritten by accident, and is deleted", async () => {
  const page = await openAlerts("a", "read,manage");
  await button(page, "Add rules").click();
  const example = await page.getByLabel("YAML").inputValue();
  await submit(page, "Save", { YAML: example.replace("for: 5m", "for: soon") }, /line \d+.*soon/);
  await checkAccessibility(page);
  await checkFitsPhone(page);
  // Playwright answers no to "Discard your changes?".
  await page.keyboard.press("Escape");
  await submit(page, "Save", { YAML: example });
  await expectText(page.getByRole("listitem")).toContain("ManyErrors");

  await button(page, "Add rules").click();
  await submit(page, "Save", {}, /already has a group errors/);
  await button(page, "Close").click();

  await button(page, /ManyErrors/).click();
  await button(page, "Delete group").click();
  await submit(page, "Delete");
  await expectText(page.getByRole("main")).toContain("This tenant has no rules");
});

test("a group of Loki's API is edited in its place", async () => {
  await addLokiGroup("b");
  const page = await openAlerts("b", "read,manage");
  const names = page.locator(".disclosure strong");
  await expectText(names).toBe("Old");
  await names.click();
  await button(page, "Edit group").click();
  await submit(page, "Save", { YAML: (await page.getByLabel("YAML").inputValue()).replace("Old", "New") });
  await expectText(names).toBe("New");
});

test("shipped rules cannot be edited", async () => {
  const page = await openAlerts("shipped", "read,manage");
  await expectText(page.getByRole("main")).toContain("ApplicationRequestsFailing");
  await button(page, /ApplicationRequestsFailing/).click();
  await page.getByText("The query has no series").waitFor();
  await checkAccessibility(page);
  expect(await button(page, "Edit group").count()).toBe(0);
});

test("a reader is offered no changes", async () => {
  await addLokiGroup("c");
  const page = await openAlerts("c", "read");
  await expectText(rowOf(page, "Old")).toContain("firing");
  await button(page, /Old/).click();
  for (const [view, text] of Object.entries({
    Rules: "Ask someone",
    Silences: "No silences",
    Notifications: "No receivers",
  })) {
    await button(page, view).click();
    await expectText(page.getByRole("main")).toContain(text);
    expect(await page.locator("main [aria-haspopup=dialog]").count()).toBe(0);
  }
});
