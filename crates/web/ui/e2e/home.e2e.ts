// A newcomer's first minute.

import { expect, test } from "vitest";
import { checkAccessibility, checkFitsPhone, DEMO_ARGS, openPage, pushLogs, savePicture, startOuro } from "./harness";

const ouro = await startOuro();

test("a new server shows its own data, and notices the line that its command sends", async () => {
  const page = await openPage(ouro.url);
  await page.getByRole("article").first().waitFor();
  expect(page.url()).toBe(ouro.pageUrl("", { tenant: "ouro" }));
  await page.getByText(`ouro ${DEMO_ARGS.join(" ")}`).waitFor();
  const sources = page.getByRole("group", { name: "Source" });
  expect(await sources.evaluate((list) => list.scrollWidth - list.clientWidth)).toBe(0);
  await checkAccessibility(page);
  await checkFitsPhone(page);
  await savePicture(page, "first-start");

  ouro.shell(await page.locator("pre").innerText());
  await page.getByRole("link", { name: "Show it" }).click();
  await page.getByRole("article", { name: "hello" }).waitFor();

  await page.goto(ouro.url);
  await page.waitForURL(/tenant=anonymous/);
});

test("a tenant without lines learns why its push was refused", async () => {
  await expect(pushLogs(ouro, "late", { app: "shop" }, [["1700000000", "a time in seconds"]])).rejects.toThrow("400");
  const page = await openPage(ouro.pageUrl("", { tenant: "late" }));
  await page.getByText("No log lines in the last ten days").waitFor();
  await page.getByText(`ouro ${DEMO_ARGS.join(" ")}`).waitFor();
  await page.getByText("was refused").click();
  await page.getByText("nanoseconds are expected").waitFor();
});
