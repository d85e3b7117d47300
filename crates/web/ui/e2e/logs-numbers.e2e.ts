// Sends untidy lines, uses the Logs page at random, and compares each number on the screen and in files with its own
// count. OURO_SEEDS=200 runs the seeds below 200, and OURO_SEEDS=17-19 these three.

import { onTestFailed, test } from "vitest";
import { openPage, pushLogs, startOuro, type TestLine } from "./harness";
import { LogsWalk, setClock } from "./logs/LogsWalk";
import { repeat, START } from "./logs/support";
import { Dice, makeLines, type SentLine } from "./logs/untidyLines";

const STEPS = 12;
const bounds = (process.env.OURO_SEEDS ?? "2").split("-").map(Number);
const [first, last] = bounds.length > 1 ? bounds : [0, bounds[0] - 1];

// An export then takes several pages.
const ouro = await startOuro({ limits: { max_log_rows: 1000 } });

async function push(tenant: string, lines: SentLine[]): Promise<void> {
  for (const stream of new Set(lines.map((line) => line.stream))) {
    const own = lines.filter((line) => line.stream === stream);
    const values = own.map(({ timeNs, text, metadata }): TestLine => [String(timeNs), text, metadata]);
    await pushLogs(ouro, tenant, stream, values);
  }
}

test.for(repeat(last + 1 - first, (index) => first + index))("the numbers are right with seed %i", async (seed) => {
  const [dice, tenant] = [new Dice(seed), `seed-${seed}`];
  const now = START + 3600 + dice.below(600);
  const lines = makeLines(dice, now);

  // Queries read objects and the ingester's memory in different ways.
  const flushed = Math.floor(lines.length * dice.pick([0.5, 0.9, 1]));
  await push(tenant, lines.slice(0, flushed));
  await ouro.request("POST", "/flush?wait=true", tenant);
  await push(tenant, lines.slice(flushed));

  const page = await openPage("about:blank", { timezoneId: "UTC", viewport: { width: 1280, height: 1000 } });
  await setClock(page, now);
  await page.goto(ouro.pageUrl("logs", { tenant, limit: 50 }));
  const walk = new LogsWalk(page, lines, now, dice);
  onTestFailed(() => console.error(`Seed ${seed}: ${walk.trail.join(" → ")}\n${page.url()}`));
  await walk.check();
  for (let step = 0; step < STEPS; step++) await walk.step();
});
