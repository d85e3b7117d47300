// Runs before each test file. The files share their imported modules, so those cannot register hooks as they load.

import { afterAll } from "vitest";
import { closeBrowser } from "./browser";

afterAll(closeBrowser);
