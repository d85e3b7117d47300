// Steps that the tests of the Alerts page share.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text as readText } from "node:stream/consumers";
import type { Locator, Page } from "playwright-core";
import { afterAll, expect } from "vitest";
import { TIMEOUT_MS, waitUntilLoaded } from "../harness";

export const button = (scope: Page | Locator, name: string | RegExp) =>
  scope.getByRole("button", { name, exact: true });

export const rowOf = (page: Page, hasText: string) => page.getByRole("listitem").filter({ hasText });

/** Refreshes the page, also behind a dialog, until the text of `scope` meets the expectation. */
export function expectText(scope: Locator, timeout = TIMEOUT_MS) {
  return expect.poll(
    async () => {
      await waitUntilLoaded(scope.page());
      const text = (await scope.allInnerTexts()).join("\n");
      await button(scope.page(), "Refresh").dispatchEvent("click");
      return text;
    },
    { interval: 250, timeout },
  );
}

/** Fills fields of the open dialog by their labels, and submits it. Waits for `error`, or else until it closes. */
export async function submit(page: Page, action: string, fields: Record<string, string> = {}, error?: RegExp) {
  const dialog = page.getByRole("dialog");
  for (const [name, value] of Object.entries(fields)) await dialog.getByRole("textbox", { name }).fill(value);
  await button(dialog, action).click();
  if (error) await expect.poll(() => dialog.getByRole("alert").innerText()).toMatch(error);
  else await expect.poll(() => dialog.allInnerTexts()).toEqual([]);
}

/** Call it at the top of a test file. It keeps the bodies that it gets, and answers 410 at `/gone`. */
export async function startWebhook() {
  const bodies: string[] = [];
  const server = createServer(async (request, response) => {
    bodies.push(await readText(request));
    response.writeHead(request.url === "/gone" ? 410 : 200).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  afterAll(() => void server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, bodies };
}

/** Adds, tests and saves a receiver from the open form of an alert. */
export async function addWebhookReceiver(page: Page, name: string, url: string) {
  await button(page.getByRole("dialog"), "Add receiver").click();
  const dialog = page.getByRole("dialog", { name: "New receiver" });
  await dialog.getByLabel("Name", { exact: true }).fill(name);
  await button(dialog, "Webhook").click();
  await dialog.getByLabel("URL", { exact: true }).fill(url);
  await button(dialog, "Send a test").click();
  await dialog.getByText("Webhook: the test was delivered.").waitFor();
  await button(dialog, "Save receiver").click();
  await dialog.waitFor({ state: "detached" });
}
