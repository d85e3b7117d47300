// Access lines as nginx and Traefik write them, and a count of such lines that uses nothing of the server.

import type { TestLine } from "../harness";

const MINUTE = 60;
const HOUR = 3600;
const PATHS = ["/", "/simple/requests/", "/packages/numpy-2.1.0.tar.gz", "/search?q=500", "/static/site.css"];
const STATUSES = [200, 200, 200, 200, 200, 304, 302, 404];

export const secondsOf = (date: string) => Date.parse(date) / 1000;

/** Each hour from `start` to `end` has requests, except on the tenth of a month before noon. */
export function accessLines(format: "nginx" | "traefik", start: number, end: number): TestLine[] {
  let seed = format.length;
  const below = (limit: number) => (seed = (seed * 48_271) % 2_147_483_647) % limit;

  const lines: TestLine[] = [];
  for (let hour = start; hour < end; hour += HOUR) {
    const date = new Date(hour * 1000);
    if (date.getUTCDate() === 10 && date.getUTCHours() < 12) continue;

    const count = 1 + below(date.getUTCDay() % 6 === 0 ? 3 : 6);
    for (let index = 0; index < count; index++) {
      const time = hour + 1 + index * 400 + below(400);
      const status = below(300) === 0 ? 503 : STATUSES[below(STATUSES.length)];
      const size = status === 304 ? 0 : below(5_000_000);
      const write = format === "nginx" ? nginxLine : traefikLine;
      lines.push([time, write(new Date(time * 1000), PATHS[below(PATHS.length)], status, size)]);
    }
    if (below(20) === 0) lines.push([hour + 5, "reopening logs"]);
  }
  return lines;
}

function nginxLine(date: Date, path: string, status: number, size: number): string {
  const [, day, month, year, clock] = date.toUTCString().split(" ");
  return `192.0.2.7 - - [${day}/${month}/${year}:${clock} +0000] "GET ${path} HTTP/1.1" ${status} ${size} "-" "pip/24.2"`;
}

function traefikLine(date: Date, path: string, status: number, size: number): string {
  const request = { ClientHost: "192.0.2.9", RequestMethod: "GET", RequestPath: path, StartUTC: date };
  return JSON.stringify({ ...request, DownstreamStatus: status, DownstreamContentSize: size, Duration: 8_100_000 });
}

export function countLines(lines: TestLine[], start: number, end: number) {
  /** For each request that says something about the site, whether it failed. */
  const minutes = new Map<number, boolean[]>();
  let requests = 0;
  let failed = 0;
  let bytes = 0;
  for (const [time, text] of lines) {
    const match = /" (\d{3}) (\d+) "/.exec(text) ?? /Status":(\d+),"DownstreamContentSize":(\d+)/.exec(text);
    if (!match || Number(time) < start || Number(time) >= end) continue;
    const status = Number(match[1]);
    requests += 1;
    failed += Number(status >= 500);
    bytes += Number(match[2]);
    if (status === 404) continue;
    const minute = Math.ceil(Number(time) / MINUTE);
    minutes.set(minute, [...(minutes.get(minute) ?? []), status >= 500]);
  }

  let lostMinutes = 0;
  for (const failures of minutes.values()) lostMinutes += failures.filter(Boolean).length / failures.length;
  const availability = minutes.size > 0 ? 1 - lostMinutes / minutes.size : null;
  return { requests, failed, bytes, availability, coverage: (minutes.size * MINUTE) / (end - start) };
}
