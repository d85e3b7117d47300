// A query for unit tests. Cases that need the parser are in `e2e/logs-outline.e2e.ts`.

import { type LogQuery, newMatcher } from "./query";

export const ALL_LINES: LogQuery = { matchers: [newMatcher("a", "=", "b")], stages: [] };
