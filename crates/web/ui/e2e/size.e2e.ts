// The size budget of the first page.

import { expect, test } from "vitest";
import { measureSizes } from "./harness/sizes";

test("the first page has at most 150 kB", () => {
  expect(measureSizes().firstPage).toBeLessThanOrEqual(150_000);
});
