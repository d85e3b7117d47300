// Runs the real server, $OURO, with its embedded interface, or with the one in $OURO_WEB_DIST.

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { afterAll, vi } from "vitest";
import { type Params, withParams } from "../../src/api/params";

export const ROOT = resolve(import.meta.dirname, "../../../../..");
export const PROGRAM = resolve(process.env.OURO ?? join(ROOT, "target/debug/ouro"));
/** The setting `web.folder`. */
export const WEB_FOLDER = process.env.OURO_WEB_DIST ? resolve(process.env.OURO_WEB_DIST) : "";
export const DIST = WEB_FOLDER || join(ROOT, "crates/web/dist");
export const TIMEOUT_MS = 60_000;
export const DEMO_ARGS = ["demo", "--listen", "127.0.0.1:0"];

export interface OuroServer {
  url: string;
  /** Returns the address of a page of the interface. */
  pageUrl(page: string, params?: Params): string;
  /** Sends `body` as JSON. Throws unless the status is 2xx. */
  request(method: string, path: string, tenant: string, body?: unknown): Promise<Response>;
  /** Runs the command-line client, and returns its output. */
  run(args: string[], options?: { input?: string; token?: string }): string;
  /** Runs commands as a user would paste them, in the working folder. */
  shell(script: string): void;
  /** Kills the server, and starts it with other settings. Its address changes. */
  restart(settings: Settings): Promise<void>;
}

type Settings = Record<string, unknown> & { web?: object };

/** Call it at the top of a test file; the server ends with the file. `files` are written to its working folder. */
export async function startOuro(settings: Settings = {}, files: Record<string, string> = {}): Promise<OuroServer> {
  const cwd = mkdtempSync(join(tmpdir(), "ouro-web-"));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text);
  }

  let child = spawnServer(cwd, settings);
  afterAll(async () => {
    await killServer(child);
    rmSync(cwd, { recursive: true });
  });
  let url = await waitUntilReady(child);

  return {
    get url() {
      return url;
    },
    async restart(changed) {
      await killServer(child);
      child = spawnServer(cwd, changed);
      url = await waitUntilReady(child);
    },
    pageUrl: (page, params = {}) => `${url}/ui/${page}?${withParams(params)}`,
    async request(method, path, tenant, body) {
      const headers = { "Content-Type": "application/json", "X-Scope-OrgID": tenant };
      const response = await fetch(new URL(path, url), { method, headers, body: JSON.stringify(body) });
      if (!response.ok) throw new Error(`${method} ${path} answered ${response.status}: ${await response.text()}`);
      return response;
    },
    run(args, { input, token } = {}) {
      const env = { ...process.env, OURO_ADDRESS: url, OURO_TOKEN: token };
      return execFileSync(PROGRAM, args, { cwd, env, input, encoding: "utf8", stdio: "pipe" }).trim();
    },
    shell: (script) =>
      void execFileSync("sh", ["-ec", `ouro() { "$0" "$@"; }\n${script}`, PROGRAM], { cwd, stdio: "pipe" }),
  };
}

/** Like `startOuro`, but it always serves the embedded interface. Returns the addresses that the demo prints. */
export async function startDemo() {
  const folder = mkdtempSync(join(tmpdir(), "ouro-web-"));
  const child = spawn(PROGRAM, DEMO_ARGS, { env: { ...process.env, TMPDIR: folder } });
  afterAll(async () => {
    await killServer(child);
    rmSync(folder, { recursive: true });
  });

  const addresses = /The demo is ready.*?(http\S+\/status\/\S+).*?(http\S+\/reports\/\S+)\n/s;
  const [, statusUrl, reportUrl] = await waitForOutput(child, addresses);
  return { url: new URL(statusUrl).origin, statusUrl, reportUrl };
}

function spawnServer(cwd: string, settings: Settings): ChildProcess {
  const config = { ...settings, listen: "127.0.0.1:0", web: { folder: WEB_FOLDER, ...settings.web } };
  writeFileSync(join(cwd, "ouro.yaml"), JSON.stringify(config));
  return spawn(PROGRAM, ["--config", "ouro.yaml"], { cwd });
}

async function killServer(child: ChildProcess): Promise<void> {
  if (child.kill("SIGKILL")) await once(child, "exit");
}

/** Returns the server's address. */
async function waitUntilReady(child: ChildProcess): Promise<string> {
  const [, url] = await waitForOutput(child, /(http:\/\/127\.0\.0\.1:\d+)\/loki/);
  await vi.waitUntil(async () => (await fetch(`${url}/ready`)).ok, TIMEOUT_MS);
  return url;
}

/** Fails with the output if the process exits first. */
function waitForOutput(child: ChildProcess, pattern: RegExp): Promise<RegExpMatchArray> {
  return new Promise((found, failed) => {
    let output = "";
    const read = (chunk: Buffer) => {
      output += chunk;
      const match = output.match(pattern);
      if (match) found(match);
    };
    child.stdout?.on("data", read);
    child.stderr?.on("data", read);
    child.on("error", failed).on("close", (code) => failed(new Error(`exited with ${code}:\n${output}`)));
  });
}
