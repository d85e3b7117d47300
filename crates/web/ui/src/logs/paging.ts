// Reads all lines of a range through an API that has a limit and no cursor.

import type { ExactRange, LogLine } from "./line";
import { escapeRegex, labelFilter, quote } from "./query";

/** Returns the oldest lines of a range in order, up to the limit. */
export type PageReader = (query: string, range: ExactRange) => Promise<LogLine[]>;

/** Two stages of which every line passes exactly one. */
interface Partition {
  stages: [string, string];
  passesFirst: (line: LogLine) => boolean;
}

const MAX_PARTITION_DEPTH = 48;
const COMPARED_CHARACTERS = 48;

/** Yields every line once, oldest first. */
export async function* allLines(
  read: PageReader,
  query: string,
  range: ExactRange,
  limit: number,
): AsyncGenerator<LogLine[]> {
  for (let { startNs } = range; startNs < range.endNs;) {
    const page = await read(query, { ...range, startNs });
    if (page.length < limit) return yield page;
    // The limit may have cut through the lines of the last time, so the next page begins with all of them.
    const lastNs = page.at(-1)!.timeNs;
    const complete = page.filter((line) => line.timeNs < lastNs);
    if (complete.length) yield complete;
    else yield* linesOfOneTime(read, query, page, 0);
    startNs = complete.length ? lastNs : lastNs + 1n;
  }
}

/** One time has a full page of lines or more. Divides them by filters until each part fits into a page. */
async function* linesOfOneTime(
  read: PageReader,
  query: string,
  full: LogLine[],
  depth: number,
): AsyncGenerator<LogLine[]> {
  const partition = depth < MAX_PARTITION_DEPTH && mostEvenPartition(full);
  if (!partition) {
    throw new Error(`${full.length} or more lines of one time cannot be told apart. Use the command "ouro export".`);
  }
  const startNs = full[0]!.timeNs;
  for (const stage of partition.stages) {
    const part = `${query} ${stage}`;
    const page = await read(part, { startNs, endNs: startNs + 1n });
    if (page.length < full.length) yield page;
    else yield* linesOfOneTime(read, part, page, depth + 1);
  }
}

function mostEvenPartition(lines: LogLine[]): Partition | undefined {
  const scored = [...byField(lines), ...byText(lines)].map((partition) => {
    const count = lines.filter(partition.passesFirst).length;
    return { partition, smallerPart: Math.min(count, lines.length - count) };
  });
  return scored.filter(({ smallerPart }) => smallerPart).toSorted((a, b) => b.smallerPart - a.smallerPart)[0]
    ?.partition;
}

function byField(lines: LogLine[]): Partition[] {
  const names = new Set(lines.flatMap((line) => Object.keys({ ...line.labels, ...line.metadata })));
  return [...names].flatMap((name) => {
    const valueOf = (line: LogLine) => String(line.metadata[name] ?? line.labels[name] ?? "");
    return distinguishingParts(lines.map(valueOf)).map((part): Partition => {
      const pattern = `(?s).*${escapeRegex(part)}.*`;
      return {
        stages: [labelFilter(name, "=~", pattern).text, labelFilter(name, "!~", pattern).text],
        passesFirst: (line) => valueOf(line).includes(part),
      };
    });
  });
}

const byText = (lines: LogLine[]) =>
  distinguishingParts(lines.map((line) => line.text)).map((part): Partition => ({
    stages: [`|= ${quote(part)}`, `!= ${quote(part)}`],
    passesFirst: (line) => line.text.includes(part),
  }));

/** Substrings that some of the texts may have and others lack. Unless all are equal, at least one does. */
function distinguishingParts(texts: string[]): string[] {
  const [first = "", other] = [texts[0], texts.findLast((text) => text !== texts[0])];
  if (other === undefined) return [];
  const [a, b] = [[...first], [...other]];
  const from = Math.max(0, a.findIndex((character, i) => character !== b[i]) - 2);
  const parts = [a, b].flatMap((text) =>
    text
      .slice(from, from + COMPARED_CHARACTERS)
      .flatMap((_, i, near) => [1, 2, 3].map((length) => near.slice(i, i + length).join(""))),
  );
  return [...new Set([...parts, first, other])];
}
