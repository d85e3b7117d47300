// The build, the development server and the tests.

import { defineConfig } from "vitest/config";

const server = process.env.OURO_URL ?? "http://127.0.0.1:3100";
const setupFiles = ["e2e/harness/setup.ts"];
// What later pages share is one file. Thirty small ones would compress badly, and cost a request each.
const chunkGroups = [
  { name: "start", tags: ["$initial" as const], priority: 1 },
  { name: "shared", test: /ui\/src\/(?!editor\/)/, minShareCount: 2 },
];

export default defineConfig(({ command }) => ({
  base: command === "build" ? "./" : "/ui/",
  cacheDir: process.env.VITE_CACHE_DIR,
  build: {
    outDir: "../dist",
    emptyOutDir: true,
    target: ["chrome123", "firefox128", "safari17.5"],
    license: { fileName: "licenses.txt" },
    modulePreload: { polyfill: false },
    rolldownOptions: { output: { codeSplitting: { groups: chunkGroups } } },
  },
  server: {
    host: "127.0.0.1",
    proxy: { "^/(alertmanager|api|auth|loki|prometheus|reports)": { target: server, ws: true } },
  },
  test: {
    projects: [
      { test: { name: "unit", include: ["src/**/*.test.{ts,tsx}"], env: { TZ: "Europe/Berlin" } } },
      {
        test: {
          name: "e2e",
          include: ["e2e/*.e2e.ts"],
          fileParallelism: false,
          // Loading Playwright again for each file would take seconds.
          isolate: false,
          setupFiles,
          testTimeout: 180_000,
          hookTimeout: 180_000,
          expect: { poll: { timeout: 60_000 } },
        },
      },
      { test: { name: "benchmark", include: ["e2e/benchmark.ts"], setupFiles, testTimeout: 180_000 } },
    ],
  },
}));
