// Opens pages in Chromium, and checks what must hold on all of them.

import { execSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type axe from "axe-core";
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";
import { ROOT, TIMEOUT_MS } from "./server";

const PHONE = { width: 390, height: 800 };
const AXE_SOURCE = readFileSync(join(ROOT, "crates/web/ui/node_modules/axe-core/axe.min.js"), "utf8");

let browser: Browser | undefined;

export async function closeBrowser(): Promise<void> {
  await browser?.close();
  browser = undefined;
}

interface PageOptions extends BrowserContextOptions {
  /** Console errors that the test provokes, such as `/status of 400/`. */
  expectedErrors?: RegExp;
}

/** The page closes with the test, which fails if there was an exception, a console error or a policy violation. */
export async function openPage(url: string, { expectedErrors, ...options }: PageOptions = {}): Promise<Page> {
  browser ??= await chromium.launch({
    executablePath: process.env.CHROMIUM ?? execSync("command -v chromium", { encoding: "utf8" }).trim(),
    args: ["--disable-gpu", "--disable-lcd-text", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
  });
  const defaults = { viewport: { width: 1280, height: 760 }, locale: "en-GB", timezoneId: "Europe/Berlin" };
  const context = await browser.newContext({ ...defaults, ...options });
  context.setDefaultTimeout(TIMEOUT_MS);

  const errors: string[] = [];
  context.on("weberror", (thrown) => errors.push(String(thrown.error().stack)));
  context.on("console", (message) => {
    if (message.type() === "error") errors.push(`${message.text()} (${message.location().url})`);
  });
  onTestFinished(async () => {
    const unexpected = errors.filter((error) => !expectedErrors?.test(error));
    await context.close();
    expect(unexpected).toEqual([]);
  });

  const page = await context.newPage();
  await page.goto(url);
  return page;
}

export async function waitUntilLoaded(page: Page): Promise<void> {
  // The sign-in page and reports are no part of the application.
  await page
    .locator(":is(#app, body[data-methods], body:has(> main)):has(main):not(:has(.progress, .loading))")
    .waitFor();
}

/** Fails if axe-core finds a serious or critical problem. */
export async function checkAccessibility(page: Page): Promise<void> {
  await waitUntilLoaded(page);
  if (await page.evaluate("!window.axe")) await page.evaluate(AXE_SOURCE);
  const { violations } = await page.evaluate<axe.AxeResults>(
    "axe.run({ resultTypes: ['violations'], preload: false })",
  );
  const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
  expect(serious.map(({ id, nodes }) => `${id}: ${nodes[0].html}\n${nodes[0].failureSummary}`)).toEqual([]);
}

/** Fails if the page is wider than a telephone's screen. */
export async function checkFitsPhone(page: Page): Promise<void> {
  const before = page.viewportSize()!;
  await page.setViewportSize(PHONE);
  await expect.poll(() => page.evaluate(() => document.documentElement.scrollWidth)).toBe(PHONE.width);
  await page.setViewportSize(before);
}

/** Writes docs/images/NAME.png if the variable UPDATE is set. */
export async function savePicture(page: Page, name: string, part?: Locator): Promise<void> {
  if (!process.env.UPDATE) return;
  await page.mouse.move(0, 0);
  await page.evaluate(() => scrollTo(0, 0));
  await waitUntilLoaded(page);
  const content = (await (part ?? page.locator("body")).boundingBox())!;
  await page.screenshot({ clip: content, path: join(ROOT, "docs/images", `${name}.png`) });
}

/** Like `drawRange`, with a finger. The page needs `hasTouch`. */
export async function swipeRange(page: Page, from: number, to: number): Promise<void> {
  const plot = page.locator(".u-over").first();
  await waitUntilLoaded(page);
  await plot.scrollIntoViewIfNeeded();
  const { x, y, width, height } = (await plot.boundingBox())!;
  const session = await page.context().newCDPSession(page);
  const at = (fraction: number) => [{ x: x + fraction * width, y: y + height / 2 }];
  await session.send("Input.dispatchTouchEvent", { type: "touchStart", touchPoints: at(from) });
  for (const fraction of [(from + to) / 2, to]) {
    await session.send("Input.dispatchTouchEvent", { type: "touchMove", touchPoints: at(fraction) });
  }
  await session.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
}

/** Drags over the first chart in `scope`, between two fractions of its width. */
export async function drawRange(scope: Page | Locator, from: number, to: number): Promise<void> {
  const plot = scope.locator(".u-over").first();
  const { mouse } = plot.page();
  await waitUntilLoaded(plot.page());
  await plot.hover();
  const { x, y, width, height } = (await plot.boundingBox())!;
  await mouse.move(x + from * width, y + height / 2);
  await mouse.down();
  await mouse.move(x + to * width, y + height / 2, { steps: 3 });
  await mouse.up();
}
