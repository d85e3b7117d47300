// Inviting, coming back and being removed, in the browser.

import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { checkAccessibility, checkFitsPhone, openPage, savePicture, startOuro } from "./harness";
import { signInClient } from "./people/client";

const ouro = await startOuro({ access: { mode: "tokens" } });
const admin = { token: ouro.run(["login", "--print-token"]) };
const expectedErrors = /status of 40[01]/;
const invite = (name: string, rights: string, caller = admin) =>
  ouro.run(["people", "invite", name, "--tenant", "pycon", "--rights", rights], caller);

async function signIn(page: Page, key: string) {
  await page.getByLabel("Key or token").fill(key);
  await page.keyboard.press("Enter");
}

async function checkLayout(page: Page) {
  await checkAccessibility(page);
  await checkFitsPhone(page);
}

test("a person is invited, comes back on another device, and is removed", async () => {
  const { accept } = signInClient(ouro);
  const grace = { token: await accept(invite("Grace Hopper", "read,manage")) };
  await accept(invite("Linus Pauling", "read,write"));
  invite("Mary Somerville", "read", grace);

  const manager = await openPage(ouro.pageUrl("people", { tenant: "pycon" }), { expectedErrors });
  await signIn(manager, grace.token);
  await manager.getByRole("button", { name: "Invite someone" }).click();
  await manager.getByLabel("Their name").fill("Ada <i>Lovelace</i>");
  await expect.poll(() => manager.getByRole("checkbox", { name: /^write/ }).isDisabled()).toBe(true);
  await checkLayout(manager);
  await manager.getByRole("button", { name: "Create link" }).click();
  const link = await manager.getByLabel("Invitation link").inputValue();
  await manager.keyboard.press("Escape");

  const preview = await openPage(link, { expectedErrors });
  await preview.getByText("invited by Grace Hopper to read the logs, metrics and traces of pycon").waitFor();
  const laptop = await openPage(link, { expectedErrors, colorScheme: "dark" });
  await laptop.getByRole("heading", { name: "Welcome, Ada <i>Lovelace</i>" }).waitFor();
  await checkLayout(laptop);
  await laptop.getByRole("button", { name: "Accept the invitation" }).click();
  const key = await laptop.getByText(/^ouro_/).innerText();
  expect(laptop.url()).toBe(`${ouro.url}/auth`);
  await checkLayout(laptop);
  const download = laptop.waitForEvent("download");
  await laptop.getByRole("link", { name: "Download" }).click();
  expect(readFileSync(await (await download).path(), "utf8")).toContain(key);
  await laptop.getByRole("button", { name: "Continue to Ouro" }).click();
  await laptop.waitForURL(/\/ui\/.*tenant=pycon/);

  await preview.reload();
  await preview.getByText("already used").waitFor();
  await checkLayout(preview);
  await signIn(preview, key);
  await preview.waitForURL(/\/ui\/.*tenant=pycon/);

  ouro.run(["tokens", "create", "grafana", "--tenant", "pycon", "--rights", "read"], grace);
  await manager.reload();
  await manager.getByRole("button", { name: "Remove: Grace" }).click();
  await manager.getByText("stay valid until you revoke them: grafana.").waitFor();
  await manager.keyboard.press("Escape");
  await manager.getByRole("button", { name: "Remove: Ada" }).click();
  await manager.getByRole("dialog").getByRole("button", { name: "Remove" }).click();
  await manager.getByRole("cell", { name: /^Ada/ }).waitFor({ state: "detached" });
  await savePicture(manager, "people");
  await manager.emulateMedia({ colorScheme: "dark" });
  await checkLayout(manager);
  await laptop.goto(ouro.pageUrl("logs"), { waitUntil: "commit" });
  await signIn(laptop, key);
  await laptop.getByText("unknown or was revoked").waitFor();

  await manager.getByRole("button", { name: "New link: Mary" }).click();
  await manager.getByRole("button", { name: "Create link" }).click();
  expect(await accept(await manager.getByLabel("Invitation link").inputValue())).toMatch(/^ouro_/);
  expect(ouro.run(["people", "list"], admin).match(/Mary/g)).toHaveLength(1);
});
