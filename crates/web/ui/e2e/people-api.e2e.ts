// The rules of invitations, and of sign-in with a token or with GitHub.

import { expect, test } from "vitest";
import { checkAccessibility, openPage, startOuro } from "./harness";
import { bearer, cookieOf, type Headers, secretOf, signInClient } from "./people/client";
import { CLIENT, startGithub } from "./people/github";

const github = await startGithub();
const access = {
  mode: "tokens",
  public_url: "http://127.0.0.1",
  max_failures_per_minute: 1000,
  github: { url: github.url, client_id: CLIENT.id, client_secret_file: "secret" },
  groups: {
    "github:pycon": { tenants: ["a"], rights: ["read"] },
    "github:pycon/team-149": { tenants: ["b"], rights: ["read", "manage"] },
    "github:user:7": { tenants: ["c"], rights: ["read"] },
  },
};
const ouro = await startOuro({ access }, { secret: `${CLIENT.secret}\n` });
github.returnTo = ouro.url;
const { post, api, accept, signIn, rightsOf } = signInClient(ouro);
const admin = { token: ouro.run(["login", "--print-token"]) };
const run = (command: string, caller = admin) => ouro.run(command.split(" "), caller);
const idOf = (secret: string) => secret.split("_")[1];

test("an invitation gives one key, and only when it is accepted", async () => {
  const link = run("people invite Ada --tenant a --rights read");
  const secret = secretOf(link);
  expect(await (await post("invitation", secret)).json()).toMatchObject({ name: "Ada", tenants: ["a"] });
  expect(await rightsOf(bearer(secret))).toBe(401);
  expect(await rightsOf({ cookie: `ouro_session=${secret}` })).toBe(401);
  for (const path of ["link", "token"]) expect((await post(path, secret)).status).toBe(401);
  expect((await post("invitation/accept", run("login").split("#")[1])).status).toBe(401);

  const answers = await Promise.all(Array.from({ length: 12 }, () => post("invitation/accept", secret)));
  expect(answers.map(({ status }) => status).toSorted()).toEqual([200, ...Array(11).fill(401)]);
  const { key } = await answers.find(({ ok }) => ok)!.json();
  const devices = [await signIn(key), await signIn(key)];
  for (const device of devices) expect(await rightsOf(device)).toEqual({ a: ["read"] });
  expect(run("people list").match(/Ada/g)).toHaveLength(1);
  expect(run("tokens list")).not.toContain("Ada");

  run(`people remove ${idOf(key)}`);
  for (const device of [...devices, bearer(key)]) expect(await rightsOf(device)).toBe(401);
});

test("an invitation ends when it expires, is withdrawn, or its inviter is removed", async () => {
  const inviter = await accept(run("people invite Bob --tenant a --rights read,manage"));
  const invite = (options = "") => run(`people invite Eve --tenant a --rights read${options}`, { token: inviter });
  const [expiring, withdrawn, orphaned] = [invite(" --expires-in 1s"), invite(), invite()];
  await expect.poll(async () => (await post("invitation", secretOf(expiring))).status).toBe(401);
  run(`people remove ${withdrawn}`);
  expect((await post("invitation", secretOf(orphaned))).status).toBe(200);
  run(`people remove ${inviter}`);
  for (const link of [expiring, withdrawn, orphaned]) {
    expect((await post("invitation/accept", secretOf(link))).status).toBe(401);
  }
});

test("nobody stays who accepts an invitation while it is withdrawn", async () => {
  const race = async (delay: number) => {
    const request = { name: "Racer", tenants: ["race"], rights: ["read"] };
    const { id, link } = await (await api(bearer(admin.token), "POST", "people", request)).json();
    const accepted = new Promise((done) => setTimeout(done, delay)).then(() =>
      post("invitation/accept", secretOf(link)),
    );
    expect((await api(bearer(admin.token), "DELETE", `people/${id}`)).status).toBe(204);
    await accepted;
  };
  for (const delay of [0, 0, 5, 10, 20, 40]) await race(delay);
  expect(run("people list")).not.toContain("Racer");
});

test("nobody invites with more than they have, or sees the people of others", async () => {
  const token = (options: string) => run(`tokens create t --tenant ${options}`);
  const manager = await signIn(token("d --rights read,manage"));
  const reader = await signIn(token("d --rights read"));
  const temporary = await signIn(token("d --rights read,manage --expires-in 40d"));
  const cases: [Headers, object, number][] = [
    [manager, {}, 201],
    [reader, {}, 403],
    [temporary, {}, 403],
    [manager, { rights: ["read", "write"] }, 403],
    [manager, { tenants: ["d", "a"] }, 403],
    [manager, { tenants: [], all_tenants: true }, 403],
    [manager, { tenants: [], rights: [], admin: true }, 403],
    [manager, { expires_in: "31d" }, 400],
    [manager, { name: "a\nb" }, 400],
    [manager, { name: " " }, 400],
    [{ ...manager, origin: "https://other.example.org" }, {}, 403],
  ];
  for (const [caller, change, status] of cases) {
    const response = await api(caller, "POST", "people", { name: "Dan", tenants: ["d"], rights: ["read"], ...change });
    expect(response.status, JSON.stringify(change)).toBe(status);
  }
  expect((await api(temporary, "POST", "tokens", { name: "t", tenants: ["d"], rights: ["read"] })).status).toBe(403);

  const foreign = idOf(run("people invite Fay --tenant a,d --rights read"));
  expect(await (await api(manager, "GET", "people")).json()).toMatchObject([{ name: "Dan" }]);
  expect(await (await api(reader, "GET", "people")).json()).toEqual([]);
  expect((await api(manager, "DELETE", `people/${foreign}`)).status).toBe(404);
});

test("the sessions of a token are limited, and end with it", async () => {
  const token = run("tokens create shared --tenant a --rights read");
  expect((await post("token", token, { "sec-fetch-site": "cross-site" })).status).toBe(403);
  expect((await post("token", run("tokens create agent --tenant a --rights write"))).status).toBe(403);
  expect((await post("token", token.slice(0, -1))).status).toBe(400);
  const sessions: Headers[] = [];
  while (sessions.length < 12) sessions.push(await signIn(token));
  expect((await Promise.all(sessions.map(rightsOf))).filter((rights) => rights !== 401)).toHaveLength(10);
  run(`tokens revoke ${idOf(token)}`);
  expect(new Set(await Promise.all(sessions.map(rightsOf)))).toEqual(new Set([401]));
});

async function signInWithGithub(change: (callback: string) => string = (callback) => callback): Promise<Response> {
  const start = await fetch(`${ouro.url}/auth/github?next=/ui/logs`, { redirect: "manual" });
  const consent = await fetch(start.headers.get("location")!, { redirect: "manual" });
  const headers = { ...cookieOf(start), accept: "text/html" };
  return fetch(change(consent.headers.get("location")!), { headers, redirect: "manual" });
}

test("GitHub's organisations, teams and accounts are groups", async () => {
  const teams = Array.from({ length: 150 }, (_, number) => `PyCon/team-${number}`);
  github.account = { id: 7, login: "grace", organisations: ["Other", "PyCon"], teams };
  const response = await signInWithGithub();
  expect(response.headers.get("location")).toBe("/ui/logs");
  expect(await rightsOf(cookieOf(response))).toEqual({ a: ["read"], b: ["read", "manage"], c: ["read"] });

  github.account = { id: 8, login: "pycon", organisations: ["user"], teams: ["user/7", "other/pycon"] };
  expect(await (await signInWithGithub()).text()).toMatch(/pycon has rights for no tenant.*github:user:8/);
});

test("a subscription outlasts a session from GitHub, and ends with offboarding", async () => {
  const call = (headers: Headers, path: string, body?: unknown) =>
    fetch(`${ouro.url}/api/v1/${path}`, {
      method: body ? "POST" : "GET",
      headers: { ...headers, "X-Scope-OrgID": "b" },
      body: JSON.stringify(body),
    });
  const list = async () => (await (await call(bearer(admin.token), "alerts/subscriptions")).json()).subscriptions;
  github.account = { id: 9, login: "joan", organisations: ["PyCon"], teams: ["PyCon/team-149"] };
  const session = cookieOf(await signInWithGithub());
  const config = { route: { receiver: "r" }, receivers: [{ name: "r", webhook_configs: [{ url: github.url }] }] };
  await call(session, "alerts", { alertmanager_config: JSON.stringify(config) });
  await call(session, "alerts/subscriptions", { destination: { kind: "receiver", target: "r" } });

  await post("logout", "", session);
  expect(await rightsOf(session)).toBe(401);
  expect(await list()).toMatchObject([{ owner: "joan" }]);
  run("people offboard joan --end");
  expect(await list()).toEqual([]);
});

test("the sign-in page offers GitHub, and returns to the page that was asked for", async () => {
  github.account = { id: 7, login: "grace", organisations: [], teams: [] };
  const page = await openPage(ouro.pageUrl("alerts", { tenant: "c" }), { expectedErrors: /status of 401/ });
  const button = page.getByRole("link", { name: "Sign in with GitHub" });
  await button.waitFor();
  await checkAccessibility(page);
  await button.click();
  await page.getByRole("heading", { name: "Alerts" }).waitFor();
});

test("a failed sign-in with GitHub says why, as text", async () => {
  for (const [failure, text] of [
    ["consent", "access_denied: The user has denied &lt;b>your&lt;/b> application."],
    ["code", "bad_verification_code: The code passed is incorrect or expired."],
    ["api", "403 Forbidden: API rate limit exceeded"],
  ] as const) {
    github.failure = failure;
    expect(await (await signInWithGithub()).text()).toContain(text);
  }
  github.failure = "consent";
  const forged = await signInWithGithub((callback) => callback.replace("state=", "state=x"));
  expect([forged.status, (await forged.text()).includes("denied")]).toEqual([400, false]);
});

test("the stored log of the tests above has their changes, and no secret", async () => {
  const log = () => ouro.run(["query", '{role=~".+"}', "--tenant", "ouro", "--limit", "1000"], admin);
  await expect.poll(log).toContain("person revoked");
  expect(log()).not.toMatch(/[0-9a-f]{64}/);
});
