// Runs a cluster of separate processes with `ouro dev`.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { onTestFinished } from "vitest";
import { PROGRAM, WEB_FOLDER } from "../harness/server";

export interface DevCluster {
  push: string;
  query: string;
  /** Ends a member without warning. */
  kill(name: string): void;
}

/** Returns the start of a range for this test. As in tests/src/ports.rs, a listener on the port before reserves it. */
async function reservePorts(): Promise<number> {
  for (let first = 15_000; first < 30_000; first += 250) {
    const listener = createServer().listen(first, "127.0.0.1");
    try {
      await once(listener, "listening");
    } catch {
      continue;
    }
    onTestFinished(() => void listener.close());
    return first + 1;
  }
  throw new Error("found no free range of ports");
}

/** The cluster ends with the test. */
export async function startCluster(): Promise<DevCluster> {
  const data = mkdtempSync(join(tmpdir(), "ouro-web-"));
  const basePort = await reservePorts();
  const child = spawn(PROGRAM, ["dev", "--json", "--data", data, "--base-port", String(basePort)], {
    env: { ...process.env, OURO_WEB__FOLDER: WEB_FOLDER || undefined },
  });
  let errors = "";
  child.stderr.on("data", (chunk) => (errors += chunk));
  const exited = once(child, "exit");
  const running = new Map<string, number>();

  function kill(name: string) {
    process.kill(running.get(name)!, "SIGKILL");
    running.delete(name);
  }

  onTestFinished(async () => {
    child.kill("SIGTERM");
    // Ingesters without a majority would delay an orderly stop.
    for (const name of running.keys()) if (name.startsWith("ingester")) kill(name);
    await exited;
    rmSync(data, { recursive: true });
  });
  for await (const line of createInterface(child.stdout)) {
    const { push, query, members } = JSON.parse(line);
    for (const { name, pid } of members) running.set(name, pid);
    return { push, query, kill };
  }
  throw new Error(`the cluster did not start:\n${errors}`);
}
