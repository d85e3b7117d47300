// Runs a cluster of separate processes with `ouro dev`.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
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

/** The cluster ends with the test. */
export async function startCluster(): Promise<DevCluster> {
  const data = mkdtempSync(join(tmpdir(), "ouro-web-"));
  // Below the ports that the system hands out, and those of the clusters of tests/real.
  const basePort = 10_000 + (process.pid % 50) * 200;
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
