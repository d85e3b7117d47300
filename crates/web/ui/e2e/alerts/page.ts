// Steps that the tests of the Alerts page share.

import type { Locator, Page } from "playwright-core";
import { expect } from "vitest";
import { waitUntilLoaded } from "../harness";

export const button = (scope: Page | Locator, name: string | RegExp) =>
  scope.getByRole("button", { name, exact: true });

export const rowOf = (page: Page, hasText: string) => page.getByRole("listitem").filter({ hasText });

/** Refreshes the page, also behind a dialog, until the text of `scope` meets the expectation. */
export function expectText(scope: Locator) {
  return expect.poll(
    async () => {
      await waitUntilLoaded(scope.page());
      const text = (await scope.allInnerTexts()).join("\n");
      await button(scope.page(), "Refresh").dispatchEvent("click");
      return text;
    },
    { interval: 250 },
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
