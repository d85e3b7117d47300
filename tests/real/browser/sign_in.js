// The steps of sign_in.py that need a browser. They build on each other, and leave pictures in the working folder.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, test } from "node:test";
import { chromium } from "playwright-core";
import { startPlatform, startProvider } from "./issuers.js";

const [executablePath, program, url, provider, platform] = process.argv.slice(2);
const issueIdToken = startProvider(provider, url);
const platformToken = startPlatform(platform, url);
// The provider's pages link a font on the internet.
const args = ["--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1"];
const browser = await chromium.launch({ executablePath, args });
after(() => browser.close());

/** @param {string} command */
const ouro = (command, input = "") => execFileSync(program, command.split(" "), { input, encoding: "utf8" }).trim();
Object.assign(process.env, { OURO_ADDRESS: url, OURO_TOKEN: ouro("login --print-token") });
ouro("groups set team-a --tenant a --rights read,write,manage");
ouro("groups set platform:org:b --tenant b --rights read");
for (const tenant of ["a", "b", "c"]) ouro(`push --label job=of-${tenant} --tenant ${tenant}`, "a line\n");

/** @param {string} address */
async function open(address) {
  const page = await browser.newPage({ viewport: { width: 1100, height: 560 } });
  page.setDefaultTimeout(60_000);
  await page.goto(address);
  return page;
}

/** @param {string} person */
async function signIn(person, path = "/") {
  const page = await open(url + path);
  await page.getByText("Sign in with your account").click();
  await page.fill("[name=login]", person);
  await page.fill("[name=password]", "any");
  await page.getByRole("button", { name: "Sign-in" }).click();
  await page.getByRole("button", { name: "Continue" }).click();
  await page.waitForURL(`${url}/**`);
  return page;
}

/** Returns the jobs that a request sees, or its status. @param {Record<string, string>} headers */
async function visibleJobs(headers) {
  const response = await fetch(`${url}/loki/api/v1/label/job/values`, { headers });
  return response.ok ? (await response.json()).data.join() : response.status;
}

/** @param {import("playwright-core").Page} page */
async function sessionHeaders(page) {
  const [{ name, value, httpOnly, sameSite }] = await page.context().cookies(url);
  assert.deepEqual([name, httpOnly, sameSite], ["ouro_session", true, "Lax"]);
  return { cookie: `${name}=${value}` };
}

test("a link signs the administrator in once, and leaves the address bar", async () => {
  const link = ouro("login");
  const page = await open(link);
  await page.locator("#caller", { hasText: "administrator" }).waitFor();
  assert.equal(page.url(), `${url}/auth`);
  await (await open(link)).getByText("already used").waitFor();
});

test("a person sees their team's home page, creates and revokes a token, and signs out", async () => {
  const page = await signIn("ada");
  const session = await sessionHeaders(page);
  assert.deepEqual([await visibleJobs(session), await visibleJobs({ ...session, "x-scope-orgid": "b" })], ["of-a", 403]);
  await page.getByRole("article", { name: "of-a" }).waitFor();
  await page.goto(`${url}/auth`);
  await page.getByLabel("Name").fill("<i>grafana</i>");
  await page.getByText("Create token").click();
  await page.getByRole("cell", { name: "<i>grafana</i>" }).waitFor();
  await page.screenshot({ path: "tokens.png" });
  const token = { authorization: `Bearer ${await page.innerText("#secret")}` };
  assert.equal(await visibleJobs(token), "of-a");
  page.on("dialog", (dialog) => dialog.accept());
  await page.getByText("Revoke").click();
  await page.getByText("Revoke").waitFor({ state: "detached" });
  await page.getByText("Sign out").click();
  await page.getByText("Sign in with your account").waitFor();
  assert.deepEqual([await visibleJobs(token), await visibleJobs(session)], [401, 401]);
});

test("a session returns to its page, follows the groups, and can be revoked", async () => {
  const page = await signIn("ada", "/loki/api/v1/label/job/values");
  assert.match(await page.content(), /of-a/);
  const session = { ...(await sessionHeaders(page)), "x-scope-orgid": "c" };
  ouro("groups set later --tenant c --rights read");
  assert.equal(await visibleJobs(session), "of-c");
  ouro("groups remove later");
  assert.equal(await visibleJobs(session), 403);
  ouro(`sessions revoke ${ouro("sessions list").match(/(\w+) +ada/)?.[1]}`);
  assert.equal(await visibleJobs(session), 401);
});

test("similar names of groups give nothing", async () => {
  const page = await signIn("eve");
  await page.getByText(/eve has rights for no tenant.*<b>bold/).waitFor();
  await page.getByText("Sign in with your account").waitFor();
  await page.screenshot({ path: "refused.png" });
});

test("a refusal has the provider's description", async () => {
  const page = await open(`${url}/auth/login`);
  await page.getByText("Cancel").click();
  await page.getByText("access_denied: End-User aborted interaction").waitFor();
});

test("a code with another state is refused", async () => {
  const page = await open(`${url}/auth/login`);
  assert.equal((await page.goto(`${url}/auth/callback?code=stolen&state=other`))?.status(), 400);
});

test("one data source shows each person their own tenants", async () => {
  /** The headers of Grafana's "Forward OAuth identity". @param {string} client @param {string} person */
  const forward = async (client, person) =>
    visibleJobs({ authorization: "Bearer opaque", "x-id-token": await issueIdToken(client, person), "x-ouro-all-tenants": "true" });
  ouro("groups set later --tenant c --rights read");
  assert.deepEqual([await forward("grafana", "ada"), await forward("grafana", "eve"), await forward("wiki", "ada")], ["of-a,of-c", 403, 401]);
});

test("a platform hands a user over once, and queries with its token", async () => {
  const [first, second] = [await open(platform), await open(platform)];
  await first.getByText("Logs").click();
  await first.locator("#caller", { hasText: "org:b" }).waitFor();
  assert.equal(await visibleJobs(await sessionHeaders(first)), "of-b");
  await second.getByText("Logs").click();
  await second.getByText("already used").waitFor();
  assert.equal(await visibleJobs({ authorization: `Bearer ${platformToken}` }), "of-b");
});
