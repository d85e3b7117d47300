import { expect, test, vi } from "vitest";
import { failedSpansUrl, serviceTracesUrl } from "./links";

vi.mock("../shell/router", () => ({
  pageUrl: (_page: string, params: object) => params,
  route: { subscribe: () => {} },
}));

test("the link of a slowdown opens the slow period", () => {
  const url = serviceTracesUrl("shop", { kind: "slowdown", since: 3600, text: "", route: "GET /books/" });
  expect(url).toMatchObject({ from: "1970-01-01T01:00:00Z", route: "GET /books/" });
});

test("the link of a failure asks for the failed spans", () => {
  expect(failedSpansUrl("shop")).toEqual({ query: '{ resource.service.name = "shop" && status = error }' });
});
