// A long search shows its first lines and its progress, and can be stopped.

import { createServer, request as forward, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { checkAccessibility, checkFitsPhone, openPage, startOuro } from "./harness";
import { button, HOUR, pollTexts, START } from "./logs/support";

const ouro = await startOuro();

function found(...texts: string[]) {
  const values = texts.map((text, i) => [`${START + 60 - i}000000000`, text, {}]);
  return { resultType: "streams", result: [{ stream: { service_name: "shop" }, values }] };
}

/** Opens the page through a proxy that leaves all queries open. The test writes the messages of the search. */
async function openLongSearch() {
  const queries = new Set<ServerResponse>();
  const proxy = createServer((request, response) => {
    const { url = "", method, headers } = request;
    if (url.startsWith("/loki/api/v1/query")) {
      queries.add(response.setHeader("Content-Type", "application/x-ndjson"));
      response.on("close", () => queries.delete(response));
      return;
    }
    const sent = forward(ouro.url + url, { method, headers });
    sent.on("response", (answer) => answer.pipe(response.writeHead(answer.statusCode!, answer.headers)));
    request.pipe(sent).on("error", () => response.destroy());
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => proxy.close().closeAllConnections());

  const address = new URL(ouro.pageUrl("logs", { tenant: "site", query: '{service_name="shop"} |~ "x"', ...HOUR }));
  address.port = String((proxy.address() as AddressInfo).port);
  const page = await openPage(address.href);

  const findSearch = () => [...queries].find(({ req }) => req.url!.includes("progress=true"));
  async function send(message: object) {
    await expect.poll(findSearch).toBeDefined();
    findSearch()!.write(`${JSON.stringify(message)}\n`);
  }
  await send({ status: "running", progress: { searched: 0.1, bytes: 0 }, data: found("first x") });
  await page.getByText("first x").waitFor();
  return { page, queries, send };
}

test("lines appear while the search runs, and Stop ends all requests and keeps the lines", async () => {
  const { page, queries, send } = await openLongSearch();
  await send({ status: "running", progress: { searched: 0.42, bytes: 5e9 } });
  await page.getByText(/42% searched · .*B read · 1 line so far/).waitFor();
  await checkFitsPhone(page);

  await button(page, "Stop").click();
  await expect.poll(() => queries.size).toBe(0);
  await page.getByText("Stopped: lines may be missing").waitFor();
  await page.getByText("first x").waitFor();
  await checkAccessibility(page);

  await button(page, "Search again").click();
  await send({ status: "success", data: found("first x", "second x") });
  await pollTexts(page.locator("[aria-busy=false] .log-status")).toEqual(["2 lines"]);
  expect(await page.locator(".log-progress").count()).toBe(0);
});

test("a search that exceeds a limit keeps its lines and is not repeated", async () => {
  const { page, queries, send } = await openLongSearch();
  await send({ status: "error", code: 400, error: "too much" });

  await pollTexts(page.getByRole("alert")).toEqual(["too much"]);
  await page.getByText("first x").waitFor();
  await expect.poll(() => queries.size).toBe(0);
});
