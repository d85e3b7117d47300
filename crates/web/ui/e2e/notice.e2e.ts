// The settings `web.notice` and `web.suggestions`.

import { expect, test } from "vitest";
import { checkAccessibility, checkFitsPhone, openPage, startOuro } from "./harness";

const notice = "Staging: <b>nothing</b> is kept & {error} is text.";
const suggestions = [
  { title: "Slow requests", text: "Those of the last hour.", url: "/ui/logs?tenant=shop&search=slow" },
  { title: "Handbook", url: "https://handbook.example/" },
];
const ouro = await startOuro({ web: { notice, suggestions } });
const tenant = "shop";

test("a suggestion keeps the path prefix of a proxy", async () => {
  const page = await openPage("about:blank");
  await page.route("**/prefix/**", (route) => route.continue({ url: route.request().url().replace("/prefix/", "/") }));
  await page.goto(`${ouro.url}/prefix/ui/?tenant=blog&all=tenants`);
  expect(await page.getByRole("link", { name: "Handbook" }).getAttribute("href")).toBe(suggestions[1].url);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.getByRole("link", { name: "Slow requests" }).click();
  await page.waitForURL(`${ouro.url}/prefix${suggestions[0].url}`);
});

test("visitors see the notice before they sign in, and a closed report does not keep it", async () => {
  const definition = { month: "2020-03", title: "Shop", projects: [{ name: "Shop", tenants: [tenant] }] };
  const { id } = await (await ouro.request("POST", "/api/v1/ouro/reports", tenant, definition)).json();
  const readReport = async () => (await ouro.request("GET", `/api/v1/ouro/reports/${id}`, tenant)).text();
  expect(await readReport()).toContain("Staging");
  await ouro.restart({});
  expect(await readReport()).not.toContain("server-notice");

  await ouro.restart({ access: { mode: "tokens" }, web: { notice } });
  const page = await openPage("about:blank", { colorScheme: "dark", expectedErrors: /status of (40[14]|503)/ });
  for (const path of ["/auth", "/ui/public#unknown", "/status/unknown"]) {
    await page.goto(ouro.url + path);
    expect(await page.getByRole("note").innerText()).toBe(notice);
    await checkAccessibility(page);
    await checkFitsPhone(page);
  }
});
