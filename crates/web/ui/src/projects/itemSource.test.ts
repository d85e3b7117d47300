import { afterEach, expect, test, vi } from "vitest";
import { getJson } from "../api/http";
import type { ProjectRecord } from "../api/types";
import { describeSource, findProject, loadProjects, repositoryUrl } from "./itemSource";

vi.mock("../api/http", () => ({ getJson: vi.fn() }));
afterEach(() => {
  vi.resetAllMocks();
  vi.useRealTimers();
});

const shop: ProjectRecord = {
  file: "shop.yaml",
  repository: "",
  is_by_administrator: true,
  tenants: ["shop"],
  items: [{ kind: "services", tenant: "shop", id: "web" }],
};

test("an item is found by its kind and its id", () => {
  expect(findProject([shop], "services", "web")).toBe(shop);
  expect(findProject([shop], "objectives", "web")).toBeUndefined();
  expect(findProject([shop], "services", "api")).toBeUndefined();
});

test.each([
  ["https://git.example/ops", "https://git.example/ops"],
  ["https://ci:token@git.example/ops", "https://git.example/ops"],
  ["http://git.example/ops", undefined],
  ["javascript:alert(1)//https://git.example", undefined],
  ["git@git.example:ops.git", undefined],
  ["https://git.example/ops, branch main", undefined],
  ["https://[", undefined],
  ["", undefined],
])("the repository %j links to %s", (repository, url) => {
  expect(repositoryUrl(repository)).toBe(url);
});

test("the title names the file and the repository", () => {
  expect(describeSource(shop)).toBe("From shop.yaml. The next “ouro apply” overwrites edits made here.");
  expect(describeSource({ ...shop, repository: "ops" })).toContain("From shop.yaml in ops.");
  expect(describeSource({ ...shop, repository: "https://ci:token@git.example/ops" })).not.toContain("token");
});

test("badges share a request for a short time", async () => {
  vi.useFakeTimers();
  vi.mocked(getJson).mockResolvedValueOnce({ project: shop }).mockResolvedValueOnce({ project: null });
  expect(await Promise.all([loadProjects("shop"), loadProjects("shop")])).toEqual([[shop], [shop]]);
  vi.advanceTimersByTime(60_000);
  expect(await loadProjects("shop")).toEqual([]);
});

test("without a tenant, all managed projects are loaded", async () => {
  vi.mocked(getJson).mockResolvedValue({ projects: { shop }, tenants: ["shop"], is_administrator: true });
  expect(await loadProjects(null)).toEqual([shop]);
});

test("a failed request gives no project", async () => {
  vi.mocked(getJson).mockRejectedValue(new Error("The server answered 404."));
  expect(await loadProjects("wiki")).toEqual([]);
});
