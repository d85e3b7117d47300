// Runs before each test file. The files share their imported modules, so those cannot register hooks as they load.

import { setTimeout } from "node:timers/promises";
import { afterAll } from "vitest";
import { closeBrowser } from "./browser";

const DAY_MS = 86_400_000;
const ROOM_BEFORE_MIDNIGHT_MS = 120_000;

afterAll(closeBrowser);

// Usage begins anew at midnight, and tests expect their pushes in that of today.
while (DAY_MS - (Date.now() % DAY_MS) < ROOM_BEFORE_MIDNIGHT_MS) await setTimeout(1000);
