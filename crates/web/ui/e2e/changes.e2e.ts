// The tiles and "What changed?" on two hours of four applications, of which one breaks, one stops and one slows down.

import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import {
  checkAccessibility,
  checkFitsPhone,
  drawRange,
  nowSeconds,
  openPage,
  pushLogs,
  startOuro,
  type TestLine,
} from "./harness";

const ouro = await startOuro({ web: { settings_url: "https://platform.example/{service_name}/settings" } });
const tenant = "community";
const now = nowSeconds();
const range = { tenant, from: now - 3600, to: now };
const query = '{service_name="meetup-site"}';
const MARKUP = "<img src=x onerror=alert(1)>";
const TRACEBACK = `Traceback (most recent call last):
  File "/app/site/views.py", line 31, in events
    database = connect(os.environ["DATABASE_URL"])
  File "<frozen os>", line 679, in __getitem__
KeyError: 'DATABASE_URL'`.split("\n");

/** Calls `write` on average every `period` seconds, between two ages in minutes. */
function linesBetween(from: number, to: number, period: number, write: (index: number) => string[]): TestLine[] {
  return Array.from({ length: ((from - to) * 60) / period }).flatMap((_, index) => {
    // Steps by the golden ratio would be even; their squares scatter like real traffic.
    const time = now - from * 60 + ((index * index * 0.618_034) % 1) * (from - to) * 60;
    return write(index).map((text, line): TestLine => [time + line / 1000, text]);
  });
}

function access(index: number, status = 200, slowPath = ""): string[] {
  const path = ["/events", "/", "/about"][index % 3];
  const millis = (12 + ((index * 37) % 90)) * (path === slowPath ? 10 : 1);
  return [`method=GET path=${path} status=${status} duration=${millis}ms`];
}

beforeAll(async () => {
  const push = (service_name: string, release: string, lines: TestLine[]) =>
    pushLogs(ouro, tenant, { service_name, release }, lines);
  const broken = (index: number) => (index % 3 === 0 ? [...TRACEBACK, ...access(index, 500)] : access(index));
  await push("meetup-site", "41", linesBetween(120, 12, 4, access));
  await push("meetup-site", "42", linesBetween(12, 0, 4, broken));
  await push("blog", "17", linesBetween(120, 0, 12, access));
  const slow = (index: number) => access(index, 200, "/events");
  await push("tickets", "2.4.1", [...linesBetween(120, 20, 8, access), ...linesBetween(20, 0, 8, slow)]);
  await push(
    "scheduler",
    "9",
    linesBetween(120, 25, 10, (index) => [`job ${index} finished`]),
  );
});

test.each(["light", "dark"] as const)("the failing tile is first, and opens its cause (%s)", async (colorScheme) => {
  const page = await openPage(ouro.pageUrl("", range), { colorScheme });
  const tile = page.getByRole("article").first();
  expect(await tile.innerText()).toMatch(/meetup-site.*failing.*Requests.*p95.*KeyError.*Release 42/s);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await tile.click();
  await page.getByRole("heading", { name: "after release 42" }).first().waitFor();
  await page.getByRole("listitem").first().getByRole("button", { name: "new error KeyError" }).click();
  expect(await page.getByLabel("Example").innerText()).toContain(TRACEBACK.join("\n"));
  await checkAccessibility(page);
  await checkFitsPhone(page);
});

test("a pattern and a field lead to their lines, and back", async () => {
  const page = await openPage(ouro.pageUrl("changes", { ...range, find: true }));
  await page.getByRole("button", { name: "KeyError" }).click();
  await page.getByRole("link", { name: "All these lines" }).click();
  await page.getByText("KeyError: 'DATABASE_URL'").nth(5).waitFor();
  await page.goBack();
  await page.getByLabel("Example").waitFor();
  await page.getByRole("link", { name: "status=500" }).click();
  await page.getByText("/events 500").nth(5).waitFor();
});

test("a slow and a silent application are named for any range, and a retired one can be dismissed", async () => {
  const page = await openPage(ouro.pageUrl("", { tenant, from: "now-15m" }));
  await page.getByRole("article", { name: "tickets" }).getByText("GET /events takes about").waitFor();
  const scheduler = page.getByRole("article", { name: "scheduler" });
  await scheduler.getByText("silent since").waitFor();
  await scheduler.getByRole("button", { name: "Dismiss" }).click();
  await scheduler.waitFor({ state: "detached" });
  await page.getByRole("link", { name: "Show 1 dismissed" }).click();
  await scheduler.getByRole("button", { name: "Restore" }).click();
  await scheduler.getByRole("button", { name: "Dismiss" }).waitFor();

  await page.getByRole("link", { name: "tickets" }).click();
  await page.getByRole("region", { name: "Health" }).getByText("GET /events takes about").waitFor();
  expect(await page.getByText("Nothing unusual").count()).toBe(0);
  await checkAccessibility(page);
});

test("any field can set an error apart, and last week can be the baseline", async () => {
  const WEEK_MINUTES = 7 * 1440;
  const order = (index: number) => [JSON.stringify({ msg: "paid", bank: `b${index % 5}`, order: index })];
  const declined = (index: number) => [JSON.stringify({ level: "error", msg: "declined", bank: "b3", order: index })];
  await pushLogs(ouro, "shop", { service_name: "till" }, [
    ...linesBetween(WEEK_MINUTES - 1, WEEK_MINUTES - 5, 5, () => ["report sent"]),
    ...linesBetween(60, 0, 3, order),
    ...linesBetween(5, 0, 5, declined),
  ]);
  const page = await openPage(ouro.pageUrl("changes", { tenant: "shop", from: now - 300, to: now }));
  await page.getByRole("heading", { name: "What sets “declined” apart" }).waitFor();
  await page.getByRole("link", { name: "bank=b3" }).first().waitFor();
  await page.getByRole("cell", { name: "bank=b3 among lines with this field" }).first().waitFor();

  await page.goto(ouro.pageUrl("changes", { tenant: "shop", from: now - 300, to: now + 300 }));
  await page.getByRole("button", { name: "Against last week" }).click();
  await page.getByRole("button", { name: "lines a week earlier" }).waitFor();
  await page.getByRole("button", { name: "gone report sent" }).click();
  await page.getByLabel("Example").getByText("report sent").waitFor();
  await checkFitsPhone(page);
});

const GESTURES: Record<string, (page: Page) => Promise<void>> = {
  mouse: (page) => drawRange(page, 0.3, 0.5),
  async keyboard(page) {
    await page.getByRole("img", { name: "Lines and errors" }).focus();
    const keys = [...Array(25).fill("ArrowLeft"), ...Array(10).fill("Shift+ArrowLeft"), "Enter"];
    for (const key of keys) await page.keyboard.press(key);
  },
  async finger(page) {
    const plot = page.locator(".u-over");
    const pointerType = "touch";
    await plot.dispatchEvent("pointerdown", { pointerType, clientX: 400 });
    await plot.dispatchEvent("pointermove", { pointerType, clientX: 650 });
    await plot.dispatchEvent("pointerup", { pointerType });
  },
};

test.each(Object.keys(GESTURES))("a range drawn by %s before the fault has nothing unusual", async (gesture) => {
  const page = await openPage(ouro.pageUrl("changes", { ...range, from: now - 720, query }));
  await page.getByRole("button", { name: "KeyError" }).waitFor();
  await GESTURES[gesture](page);
  await page.getByText("Nothing unusual changed").waitFor();
});

test("markup in names and lines stays text", async () => {
  await pushLogs(
    ouro,
    "markup",
    { service_name: MARKUP },
    linesBetween(2, 0, 10, () => [`ValueError: ${MARKUP}`]),
  );
  const page = await openPage(ouro.pageUrl("", { ...range, tenant: "markup" }));
  await page.getByRole("article", { name: MARKUP }).click();
  await page.getByRole("button", { name: "ValueError" }).click();
  await page.getByLabel("Example").getByText(MARKUP).waitFor();
  expect(await page.locator("main img").count()).toBe(0);
});
