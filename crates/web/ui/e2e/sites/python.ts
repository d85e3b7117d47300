// The virtual environment in which the recipes run, and the scripts that run real sites with them.

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { RECIPES } from "../../src/home/recipes";
import { type OuroServer, PROGRAM, ROOT } from "../harness";

/** The recipes install packages. */
export const STORY_TIMEOUT_MS = 1_200_000;

/** Returns its Python. tests/real/web/pages.py creates it. */
export function sitesPython(): string {
  const python = process.env.SITES_PYTHON;
  if (!python)
    throw new Error("set SITES_PYTHON to a virtual environment's Python that has Django, gunicorn and Celery");
  return python;
}

/** Runs a module of tests/real/web, and gives it the recipes for this server. */
export async function runStory(module: string, ouro: OuroServer, tenant: string): Promise<void> {
  const target = { url: ouro.url, tenant, needsToken: false };
  const recipes = Object.entries(RECIPES).map(([name, { steps }]) => [name, steps(target).map(({ text }) => text)]);
  const args = ["-m", `tests.real.web.${module}`, "--ouro", PROGRAM, "--address", ouro.url, "--tenant", tenant];
  const running = promisify(execFile)(sitesPython(), args, { cwd: ROOT, timeout: STORY_TIMEOUT_MS });
  running.child.stdin!.end(JSON.stringify(Object.fromEntries(recipes)));
  await running;
}
