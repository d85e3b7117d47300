// The page that signs people in and makes tokens.

import { expect, test } from "vitest";
import { button } from "./alerts/page";
import { checkAccessibility, checkFitsPhone, openPage, startOuro } from "./harness";

const ouro = await startOuro({ access: { mode: "tokens", max_failures_per_minute: 2 } });
const admin = { token: ouro.run(["login", "--print-token"]) };
const expectedErrors = /status of (400|401|429)/;

test("a secret is shown only for the token that was just made, and a double click makes one", async () => {
  const extraHTTPHeaders = { Authorization: `Bearer ${admin.token}` };
  const page = await openPage(`${ouro.url}/auth`, { extraHTTPHeaders, expectedErrors });
  const tenants = page.getByRole("combobox", { name: "Tenants" });
  await page.getByLabel("Name").fill("grafana");
  await tenants.fill("a");
  await button(page, "Create token").dblclick({ delay: 100 });
  await page.getByText("Copy the token grafana now").waitFor();

  await page.getByLabel("Name").fill("second");
  for (const [typed, error] of Object.entries({ "a/b": "allowed are letters", "*": "not a pattern" })) {
    await tenants.fill(typed);
    await button(page, "Create token").click();
    await page.getByRole("alert").getByText(error).waitFor();
    expect(await page.locator("#secret").isVisible()).toBe(false);
  }

  await page.getByLabel("all tenants").click();
  await button(page, "Create token").click();
  await page.getByRole("row", { name: "second all tenants read" }).waitFor();
  expect(await page.getByRole("cell", { name: "grafana" }).count()).toBe(1);
  await checkAccessibility(page);
  await checkFitsPhone(page);
});

test("a person whose session has ended signs in again, however often their address has failed", async () => {
  const key = ouro.run(["tokens", "create", "ada", "--tenant", "a", "--rights", "read"], admin);
  const ended = key.slice(0, -64) + "0".repeat(64);
  const page = await openPage(`${ouro.url}/auth`, { expectedErrors });
  await page.context().addCookies([{ name: "ouro_session", value: ended, url: ouro.url }]);
  for (const [name, value] of Object.entries({ Authorization: `Bearer ${ended}`, Cookie: `ouro_session=${ended}` })) {
    const visit = () => fetch(`${ouro.url}/api/v1/ouro/session`, { headers: { [name]: value } });
    await expect.poll(async () => (await visit()).status).toBe(429);
  }

  await page.goto(ouro.pageUrl("", { tenant: "a" }), { waitUntil: "commit" });
  await page.getByLabel("Key or token").fill(key);
  expect(await page.getByRole("alert").count()).toBe(0);
  await button(page, "Sign in").click();
  await page.getByText("ask someone who manages this tenant for the right to edit").waitFor();
});
