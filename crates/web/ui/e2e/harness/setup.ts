// Runs before each test file. The files share their imported modules, so those cannot register hooks as they load.

import { setTimeout } from "node:timers/promises";
import { afterAll } from "vitest";
import { closeBrowser } from "./browser";

const DAY_MS = 86_400_000;
const MIDNIGHT_MARGIN_MS = 60_000;

afterAll(closeBrowser);

// Usage begins anew at midnight, and tests expect their pushes in that of today.
while ((Date.now() + MIDNIGHT_MARGIN_MS) % DAY_MS < 2 * MIDNIGHT_MARGIN_MS) await setTimeout(1000);
