// Recipes run as the page shows them, on a server that requires tokens. access.e2e.ts runs those for a line and a file,
// and sites.e2e.ts those for Django, Celery and nginx. No test runs those for Alloy, Node.js, Go, Java and Docker.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { TOKEN_FILE } from "../src/home/recipes";
import { checkAccessibility, checkFitsPhone, openPage, startOuro } from "./harness";
import { sitesPython } from "./sites/python";

/** The recipe for Python installs packages. */
const INSTALL_TIMEOUT_MS = 900_000;

const tenant = "team-a";
const ouro = await startOuro({ access: { mode: "tokens" } });
const admin = { token: ouro.run(["login", "--print-token"]) };
const query = (text: string) => ouro.run(["query", text, "--tenant", tenant], admin);

test("the recipes for Prometheus and Python send with a token", { timeout: INSTALL_TIMEOUT_MS }, async () => {
  const cwd = mkdtempSync(join(tmpdir(), "ouro-recipes-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const write = (name: string, text: string) => writeFileSync(join(cwd, name), text);
  write(TOKEN_FILE, ouro.run(["tokens", "create", "agent", "--tenant", tenant, "--rights", "write"], admin));

  const extraHTTPHeaders = { Authorization: `Bearer ${admin.token}` };
  const page = await openPage(ouro.pageUrl("", { tenant, send: "prometheus" }), { extraHTTPHeaders });
  const scraping = `scrape_configs: [{job_name: probe, scrape_interval: 1s, static_configs: [{targets: ["${new URL(ouro.url).host}"]}]}]`;
  write("prometheus.yml", `${scraping}\n${await page.locator("pre").innerText()}`);
  const flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address=127.0.0.1:0"];
  const prometheus = spawn("prometheus", flags, { cwd, stdio: "ignore" });
  onTestFinished(async () => void (prometheus.kill("SIGKILL") && (await once(prometheus, "exit"))));

  await page.getByRole("button", { name: "Python", exact: true }).click();
  await page.getByText("python app.py").waitFor();
  await checkAccessibility(page);
  await checkFitsPhone(page);
  write("app.py", 'import logging\nlogging.getLogger("app").warning("the disk is nearly full")\n1 / 0\n');
  const script = (await page.locator("pre").allInnerTexts()).join("\n");
  // Beside the packages of other recipes, pip searches for minutes for versions that fit.
  execFileSync(sitesPython(), ["-m", "venv", "venv"], { cwd });
  const env = { ...process.env, PATH: `${join(cwd, "venv/bin")}:${process.env.PATH}` };
  expect(() => execFileSync("sh", ["-ec", script], { cwd, env, stdio: "pipe" })).toThrow("ZeroDivisionError");

  expect(query('{service_name="my-app"}')).toContain("the disk is nearly full");
  expect(query('{service_name="my-app"} | exception_type="ZeroDivisionError"')).toContain("division by zero");
  await expect.poll(() => query("up"), { interval: 500 }).toContain("probe");
});
