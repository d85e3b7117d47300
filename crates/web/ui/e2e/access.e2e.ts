// The interface of a server that requires tokens.

import { beforeAll, expect, test } from "vitest";
import { addPanel, click, createDashboard, panelOf, saveDashboard } from "./dashboards/page";
import { nowSeconds, openPage, startOuro } from "./harness";

const ouro = await startOuro({ access: { mode: "tokens" } }, { "app.log": "a line of a file\n" });
const admin = { token: ouro.run(["login", "--print-token"]) };
const expectedErrors = /status of 40[13]/;

const createToken = (tenants: string, rights: string) =>
  ouro.run(["tokens", "create", rights, "--tenant", tenants, "--rights", rights], admin);

beforeAll(async () => {
  for (const tenant of ["a", "b", "c"])
    ouro.run(["push", "app.log", "--label", `app=site-of-${tenant}`, "--tenant", tenant], admin);
  await fetch(`${ouro.url}/flush?wait=true`, { method: "POST", headers: { Authorization: `Bearer ${admin.token}` } });
});

test("a reader sees only their own tenants", async () => {
  const extraHTTPHeaders = { Authorization: `Bearer ${createToken("a,b", "read")}` };
  const page = await openPage(ouro.url, { extraHTTPHeaders, expectedErrors });
  await page.getByRole("article", { name: "site-of-a" }).waitFor();
  expect(await page.getByLabel("Tenant").locator("option").allTextContents()).toEqual(["a", "b"]);
  await page.getByLabel("Tenant").selectOption("b");
  await page.getByRole("article", { name: "site-of-b" }).waitFor();

  await page.getByRole("link", { name: "Use and cost" }).click();
  await expect.poll(() => page.getByLabel("By tenant").getByRole("link").allTextContents()).toEqual(["a", "b"]);

  await page.goto(ouro.pageUrl("", { tenant: "c" }));
  await page.getByRole("alert").getByText("lacks the right read").waitFor();
  expect(await page.getByRole("article").count()).toBe(0);
});

test("a dashboard is saved in one tenant, and reads those of its tenants that the viewer may read", async () => {
  const headersOf = (tenants: string, rights: string) => ({
    Authorization: `Bearer ${ouro.run(["tokens", "create", `board-${tenants}`, "--tenant", tenants, "--rights", rights], admin)}`,
  });
  const author = headersOf("a,b,c", "read,manage");
  const page = await openPage(ouro.pageUrl("dashboards", { tenant: "a|b|c" }), { extraHTTPHeaders: author });
  await page.getByLabel("Saved in").selectOption("b");
  await createDashboard(page, "Sites");
  const query = 'sum by (app) (count_over_time({app=~".+"}[1h]))';
  await addPanel(page, { title: "Lines", source: "Logs", query });
  await saveDashboard(page);
  await panelOf(page, "Lines").getByText("site-of-c").waitFor();
  await click(page, "Share");
  await page.getByText("A public link reads only the tenant in which it is saved").waitFor();

  const url = ouro.pageUrl("dashboards", { tenant: "b", id: "sites" });
  const reader = await openPage(url, { extraHTTPHeaders: headersOf("a,b", "read") });
  await panelOf(reader, "Lines").getByText("site-of-a").waitFor();
  await reader.getByText("The panels leave out c,").waitFor();
  expect(await reader.getByText("site-of-c").count()).toBe(0);

  const queries = [{ language: "logql", query, step: null }];
  const link = {
    title: "Sites",
    dashboard: { tenants: ["a", "b"] },
    queries,
    range_seconds: 3600,
    expires: nowSeconds() + 3600,
  };
  const share = (tenant: string) =>
    fetch(`${ouro.url}/api/v1/ouro/links`, {
      method: "POST",
      headers: { ...author, "X-Scope-OrgID": tenant },
      body: JSON.stringify(link),
    });
  expect((await share("a|b")).ok).toBe(false);
  const headers = { "X-Ouro-Link": (await (await share("b")).json()).secret, "X-Scope-OrgID": "a|b" };
  const answer = await fetch(`${ouro.url}/api/v1/ouro/public/query?index=0`, { headers });
  expect((await answer.text()).match(/site-of-./g)).toEqual(["site-of-b"]);
});

test("a public link reaches no traces", async () => {
  const headers = { Authorization: `Bearer ${admin.token}`, "X-Scope-OrgID": "a", "Content-Type": "application/json" };
  function createLink(language: string, query: string) {
    const queries = [{ language, query, step: null }];
    const link = { title: "Status", dashboard: {}, queries, range_seconds: 3600, expires: nowSeconds() + 3600 };
    return fetch(`${ouro.url}/api/v1/ouro/links`, { method: "POST", headers, body: JSON.stringify(link) });
  }
  expect((await createLink("traceql", "{}")).ok).toBe(false);
  const { secret } = await (await createLink("promql", "up")).json();
  const statusOf = async (path: string) =>
    (await fetch(`${ouro.url}/${path}`, { headers: { "X-Ouro-Link": secret, "X-Scope-OrgID": "a" } })).status;
  const paths = [
    "api/v1/ouro/public/dashboard",
    "api/v1/ouro/traces/operations",
    "tempo/api/search",
    "tempo/api/v2/traces/1",
  ];
  expect(await Promise.all(paths.map(statusOf))).toEqual([200, 401, 401, 401]);
});

test("a visitor signs in, sends data with the page's commands, and signs out", async () => {
  const page = await openPage(ouro.run(["login"]), { expectedErrors });
  await expect.poll(() => page.context().cookies()).toHaveLength(1);

  ouro.shell(`echo ${createToken("d", "write")} > agent.token`);
  for (const [send, name] of Object.entries({ line: "hello", file: "my-app" })) {
    await page.goto(ouro.pageUrl("", { tenant: "d", send, refresh: "off" }));
    ouro.shell(await page.locator("pre").innerText());
    await page.getByRole("button", { name: "Refresh" }).click();
    await page.getByRole("article", { name }).waitFor();
  }

  await page.getByRole("button", { name: "Account" }).click();
  await page.getByRole("button", { name: "Sign out" }).click();
  await page.waitForURL(`${ouro.url}/auth`);
  const signIn = page.waitForRequest(/\/auth\?/);
  await page.goto(ouro.pageUrl("alerts", { tenant: "a" }), { waitUntil: "commit" });
  expect(new URL((await signIn).url()).searchParams.get("next")).toBe("/ui/alerts?tenant=a");
});
