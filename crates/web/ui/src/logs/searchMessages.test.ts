// Only a search that has ended with its answer counts as complete.

import { expect, test, vi } from "vitest";
import { readSearch } from "./searchMessages";

vi.mock("../shell/router", () => ({}));

const progress = { searched: 0.5, bytes: 7 };
const report = { status: "running", progress, data: "some" };
const answer = { status: "success", data: "all" };

function streamOf(...messages: object[]) {
  const body = messages.map((message) => `${JSON.stringify(message)}\n`).join("");
  return new Response(body, { headers: { "Content-Type": "application/x-ndjson" } });
}

test("returns the answer, with or without reports before it", async () => {
  const reports: unknown[] = [];
  for (const response of [Response.json(answer), streamOf(report, answer)]) {
    expect(await readSearch(response, (...reported) => reports.push(reported))).toEqual(answer);
  }
  expect(reports).toEqual([[progress, "some"]]);
});

test("fails with the server's error, or if the answer is missing", async () => {
  const failed = streamOf(report, { status: "error", code: 504, error: "too long" });
  await expect(readSearch(failed, () => {})).rejects.toMatchObject({ message: "too long", status: 504 });
  await expect(readSearch(streamOf(report), () => {})).rejects.toThrow("connection ended");
});
